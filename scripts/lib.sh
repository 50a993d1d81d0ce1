# Shared by the scripts beside it; sourced, never run. Bash.

set -euo pipefail
KRAKEN_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
source "$KRAKEN_ROOT/scripts/toolchain.sh"

# All libraries come from Debian 12. What each is for: docs/design/architecture.md, "Dependencies".
KRAKEN_BUILD_PACKAGES=(
  binutils mold make ninja-build ccache pkg-config git ca-certificates libc6-dev
  libboost1.81-dev libboost-url1.81-dev librocksdb-dev libsnappy-dev libbz2-dev liblz4-dev libzstd-dev zlib1g-dev libisal-dev libssl-dev
  nlohmann-json3-dev libxxhash-dev libmurmurhash-dev protobuf-compiler libprotobuf-dev libyaml-cpp-dev libpugixml-dev
  libspdlog-dev libfmt-dev libcli11-dev prometheus-cpp-dev libcivetweb-dev libre2-dev libpsl-dev libjemalloc-dev
  libmariadb-dev libsqlite3-dev libtomlplusplus-dev libnghttp2-dev libarchive-dev libacl1-dev liblzma-dev
)
# Also for optimised builds, simulators and benchmarks.
KRAKEN_PACKAGES=("${KRAKEN_BUILD_PACKAGES[@]}" libgtest-dev libgmock-dev curl skopeo zstd iproute2)
# For sanitizers, fuzzers and coverage.
KRAKEN_CLANG_PACKAGES=(clang-22 libclang-rt-22-dev llvm-22)
# For scripts/test without options.
KRAKEN_RUNNER_PACKAGES=(libgtest-dev libgmock-dev rocksdb-tools)
# For scripts/test --all.
KRAKEN_TEST_PACKAGES=("${KRAKEN_RUNNER_PACKAGES[@]}" tinyproxy-bin libnss-wrapper redis-tools mariadb-server-core mariadb-client-core)
# For scripts/test --full: sanitizers, linters, a browser, Prometheus, and the tools that build and test packages.
KRAKEN_CHECK_PACKAGES=("${KRAKEN_CLANG_PACKAGES[@]}" clang-format-22 clang-tidy-22 debhelper rpm patchelf lintian systemd systemd-container dbus
  shellcheck fish zsh openssh-server sudo nginx libnginx-mod-stream chromium chromium-driver fonts-inter-variable prometheus)
# For scripts/test --long: container runtimes, and the contents of stand-in images.
KRAKEN_LONG_PACKAGES=(docker.io containerd podman runc containernetworking-plugins iptables busybox-static debootstrap)

say() { printf '%s\n' "$*" >&2; }
die() {
  say "error: $*"
  exit 1
}

# as_root COMMAND...: as it stands for root, else by sudo.
as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

# show_progress LABEL: replaces the input's "[DONE/TOTAL] ..." lines with a percentage and an estimate, and passes on all others.
# A terminal gets one line that is rewritten, a log a new line every 30 seconds.
show_progress() {
  local line start=$SECONDS shown=$SECONDS erase= end=$'\n' interval=30 finished total elapsed estimate
  if [ -t 2 ]; then erase=$'\r\e[K' end= interval=0; fi
  while IFS= read -r line || [ -n "$line" ]; do
    if [[ ! $line =~ ^\[([0-9]+)/([1-9][0-9]*)\] ]]; then
      printf '%s%s\n' "$erase" "$line"
    elif ((SECONDS - shown >= interval)); then
      finished=${BASH_REMATCH[1]} total=${BASH_REMATCH[2]} shown=$SECONDS elapsed=$((SECONDS - start)) estimate=
      if ((elapsed >= 10 && finished * 20 >= total)); then estimate=", about $((elapsed * (total - finished) / finished / 60 + 1)) min left"; fi
      printf '%s%s: %d%%%s%s' "$erase" "$1" $((100 * finished / total)) "$estimate" "$end"
    fi
  done >&2
  printf '%s' "$erase" >&2
}

# missing_packages NAME...: prints those that are not installed.
missing_packages() {
  local name
  for name in "$@"; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null || true)" = installed ] || printf '%s\n' "$name"
  done
}

# install_packages NAME...: installs what is missing; says what it would remove, and stops, rather than remove anything.
install_packages() {
  local missing
  mapfile -t missing < <(missing_packages "$@")
  [ "${#missing[@]}" -eq 0 ] && return 0
  grep -qsx 'VERSION_CODENAME=bookworm' /etc/os-release || die "Kraken builds on Debian 12. On this system, build its packages in a container:
  podman build --file packaging/Containerfile --output dist .     (or docker build)
They run on any Linux with glibc 2.34; see docs/start/install.md. To run the quickstart with the unpacked tarball, skopeo and Python 3.15:
  python3 scripts/quickstart.py --kraken DIRECTORY/bin/kraken --folder .quickstart"
  command -v apt-get >/dev/null || die "these Debian 12 packages are missing and there is no apt-get to install them: ${missing[*]}"
  [ "$(id -u)" -eq 0 ] || command -v sudo >/dev/null || die "these packages are missing: ${missing[*]}; as root, run: apt-get install ${missing[*]}"
  say "Installing from Debian: ${missing[*]}"
  as_root apt-get update -qq >&2 || die "apt-get update failed; check /etc/apt/sources.list and the network"
  local removes
  removes=$(as_root apt-get install --no-install-recommends -s "${missing[@]}" 2>/dev/null | sed -n 's/^Remv \([^ ]*\).*/\1/p')
  if [ -n "$removes" ]; then
    die "installing ${missing[*]} would remove: $(echo $removes). Kraken needs Boost 1.81, which cannot stand beside 1.74's headers. If that is fine, run: apt-get install ${missing[*]}"
  fi
  local log
  log=$(mktemp)
  # The download is the first half of the progress, and unpacking the second.
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq -o APT::Status-Fd=1 --no-install-recommends "${missing[@]}" 2>&1 | tee "$log" |
    sed -unE 's,^dlstatus:[0-9]+:([0-9]+).*,[\1/200],p; s,^pmstatus:.*:([0-9]{2})[.][0-9]{4}:.*,[1\1/200],p' | show_progress Installing ||
    die "apt-get install failed; $log ends with:"$'\n'"$(grep -vE '^(dl|pm)status:' "$log" | tail -n 15)"
  rm "$log"
}

# use_python [GROUP]: makes `python3` that of build/venv, which has the release in .python-version and this group of pyproject.toml.
use_python() {
  local venv=$KRAKEN_ROOT/build/venv python
  python=python$(<"$KRAKEN_ROOT/.python-version")
  use_toolchain python
  if [ ! -x "$venv/bin/$python" ]; then
    "$(realpath "$KRAKEN_TOOLCHAIN/bin/python3")" -m venv --clear "$venv" || die "tests and benchmarks need $python with its venv module; install it and run this again"
  fi
  PATH=$venv/bin:$PATH
  [ $# -eq 0 ] || python3 -m pip install --quiet --disable-pip-version-check --group "$KRAKEN_ROOT/pyproject.toml:$1" >&2 ||
    die "pip could not install the group $1 of pyproject.toml; check the network"
}

# package_of_commit: prints the Debian package in dist/ that was built from the checked-out source, if there is one.
package_of_commit() {
  local commit
  commit=$(git -C "$KRAKEN_ROOT" describe --always --dirty --abbrev=7 --exclude='*' 2>/dev/null) || return 0
  [[ $commit = *-dirty ]] || compgen -G "$KRAKEN_ROOT/dist/kraken_*.${commit}_$(dpkg --print-architecture).deb" || true
}

release_is_optimised() { grep -qs '^KRAKEN_QUICK:BOOL=OFF' "$KRAKEN_ROOT/build/release/CMakeCache.txt"; }

# select_quick_build: sets `preset` and `tree` (below build/) to a build that has mutants, without replacing an optimised one.
select_quick_build() {
  if release_is_optimised; then preset=spare tree=spare; else preset=quick tree=release; fi
}

# configure PRESET [-DOPTION=VALUE...]: configures build/PRESET. The preset quick is a less optimised release in the same directory; an
# optimised build that is already there stays optimised.
configure() {
  local preset=$1 output status=0
  use_toolchain
  if [ "$preset" = quick ] && release_is_optimised; then preset=release; fi
  output=$(cmake -S "$KRAKEN_ROOT" --preset "$preset" "${@:2}" 2>&1) || status=$?
  # When the compiler has changed, CMake starts over without the preset's variables, which would turn the release into an unoptimised build.
  if [[ $output = *"require your cache to be deleted"* ]]; then
    status=0
    output=$(cmake -S "$KRAKEN_ROOT" --preset "$preset" --fresh "${@:2}" 2>&1) || status=$?
  fi
  [ "$status" -eq 0 ] || { say "$output"; die "cmake --preset $preset failed"; }
}

# build PRESET [-DOPTION=VALUE...] [TARGET...]
build() {
  local preset=$1 options=()
  shift
  while [[ ${1:-} = -D* ]]; do
    options+=("$1")
    shift
  done
  use_toolchain
  local free_kb
  free_kb=$(df -Pk "$KRAKEN_ROOT" | awk 'NR==2 {print $4}')
  [ "$free_kb" -gt 3000000 ] || die "only $((free_kb / 1024)) MB are free under $KRAKEN_ROOT; a build needs 3 GB: free some and run this again"
  cd "$KRAKEN_ROOT"
  say "Building ($preset) ..."
  configure "$preset" "${options[@]}"
  # With huge pages for its heap the compiler waits less for memory, above all in a virtual machine.
  NINJA_STATUS='[%f/%t] ' GLIBC_TUNABLES=glibc.malloc.hugetlb=1 cmake --build --preset "$preset" -j "$(nproc)" ${1:+--target "$@"} |
    show_progress Building || die "the build failed; see the first error above"
}
