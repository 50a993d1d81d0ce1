# shellcheck shell=bash
# Provides GCC, CMake and Python in the versions that Kraken needs, which are newer than Debian 12's. Sourced by lib.sh.

KRAKEN_GCC_VERSION=16
KRAKEN_CMAKE_VERSION=4.4
KRAKEN_TOOLCHAIN=$KRAKEN_ROOT/build/toolchain

# This directory may not exist yet. It is on PATH from the start because use_toolchain often fills it in a subshell, which cannot change PATH.
PATH=$KRAKEN_TOOLCHAIN/bin:$PATH

# use_toolchain [gcc] [cmake] [python]: makes the commands on PATH the right versions; without arguments, those of all three tools.
# A tool that the host lacks is installed from conda-forge.
use_toolchain() {
  local tools=("$@") tool missing=() names='' python
  [ $# -gt 0 ] || tools=(gcc cmake python)
  python=$(<"$KRAKEN_ROOT/.python-version")
  local -A title=([gcc]="GCC $KRAKEN_GCC_VERSION (as gcc and g++)" [cmake]="CMake $KRAKEN_CMAKE_VERSION" [python]="Python $python")
  mkdir -p "$KRAKEN_TOOLCHAIN/bin"
  for tool in "${tools[@]}"; do
    "find_$tool" && continue
    missing+=("$tool")
    names+=${names:+, }${title[$tool]}
  done
  for tool in "${missing[@]}"; do
    command -v micromamba >/dev/null || die "this host lacks $names.
Put these on PATH, or put micromamba there so that this script can install them from conda-forge. Then run this again."
    say "Installing from conda-forge into build/toolchain: ${title[$tool]}"
    "install_$tool"
    hash -r
    "find_$tool" || die "${title[$tool]} from conda-forge does not run; delete $KRAKEN_TOOLCHAIN and run this again"
  done
  hash -r
}

# conda_create PREFIX ARGUMENT...: replaces PREFIX with the named packages of conda-forge.
conda_create() {
  rm -rf "$1"
  micromamba create --yes --quiet --root-prefix "$KRAKEN_TOOLCHAIN/cache" --override-channels --channel conda-forge --prefix "$@" >&2 ||
    die "micromamba could not install into $1; check the network and the error above, and run this again"
}

# at_least MINIMUM VERSION
at_least() { [[ $2 = [0-9]* ]] && printf '%s\n' "$1" "$2" | sort --check=quiet --version-sort; }

find_gcc() {
  at_least "$KRAKEN_GCC_VERSION" "$(g++ -dumpfullversion 2>/dev/null)" && at_least "$KRAKEN_GCC_VERSION" "$(gcc -dumpfullversion 2>/dev/null)"
}

find_cmake() { at_least "$KRAKEN_CMAKE_VERSION" "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')"; }

# Links the interpreter even if it is the host's python3, because version managers such as pyenv choose another one outside the checkout.
find_python() {
  local release name path link=$KRAKEN_TOOLCHAIN/bin/python3
  release=$(<"$KRAKEN_ROOT/.python-version")
  for name in "$link" "python$release" python3 "$KRAKEN_TOOLCHAIN/python/bin/python3"; do
    path=$(cd "$KRAKEN_ROOT" && "$name" -c "import sys; assert sys.version.startswith('$release.'); print(sys.executable)" 2>/dev/null) || continue
    [ "$name" = "$link" ] || ln -sfn "$(realpath "$path")" "$link"
    return
  done
  return 1
}

# Each tool has its own prefix, and only its commands go on PATH. Otherwise the build would find conda-forge's OpenSSL, zlib and zstd,
# which CMake and Python depend on, in place of Debian's.
install_gcc() {
  local prefix=$KRAKEN_TOOLCHAIN/gcc platform=linux-64 name programs
  [ "$(uname -m)" = x86_64 ] || platform=linux-$(uname -m)
  programs=$prefix/bin/$(uname -m)-conda-linux-gnu
  # This GCC adds its prefix to the link path and the run path of every program, which is how programs find its libstdc++. So the prefix
  # must hold no library that Debian also has: --no-deps leaves out zlib, zstd and a second glibc.
  conda_create "$prefix" --no-deps {gcc_impl,gxx_impl,libgcc-devel,libstdcxx-devel}_"$platform=$KRAKEN_GCC_VERSION" \
    {libgcc,libstdcxx,libsanitizer}="$KRAKEN_GCC_VERSION" {binutils,ld}_impl_"$platform"
  for name in gcc-ar gcc-nm gcc-ranlib gcov; do ln -sfn "$programs-$name" "$KRAKEN_TOOLCHAIN/bin/$name"; done
  for name in cc c++ gcc g++; do
    printf '#!/bin/bash\nexec %q --sysroot=/ "$@"\n' "$programs-$name" | install /dev/stdin "$KRAKEN_TOOLCHAIN/bin/$name"
  done
}

install_cmake() {
  conda_create "$KRAKEN_TOOLCHAIN/cmake" "cmake=$KRAKEN_CMAKE_VERSION"
  ln -sfn "$KRAKEN_TOOLCHAIN"/cmake/bin/{cmake,ctest} "$KRAKEN_TOOLCHAIN/bin/"
}

install_python() { conda_create "$KRAKEN_TOOLCHAIN/python" "python=$(<"$KRAKEN_ROOT/.python-version")"; }
