# Shared by the scripts beside it; sourced, never run. Bash.

set -euo pipefail
KRAKEN_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Everything comes from Debian 12. What each is for: docs/design/architecture.md, "Dependencies".
KRAKEN_PACKAGES=(
  clang-19 lld-19 llvm-19 libclang-rt-19-dev cmake ninja-build ccache pkg-config git python3 python3-pip ca-certificates
  libboost1.81-dev librocksdb-dev libsnappy-dev libbz2-dev liblz4-dev libzstd-dev zlib1g-dev libisal-dev libssl-dev
  nlohmann-json3-dev libxxhash-dev libmurmurhash-dev protobuf-compiler libprotobuf-dev libyaml-cpp-dev libpugixml-dev
  libspdlog-dev libfmt-dev libcli11-dev prometheus-cpp-dev libcivetweb-dev libre2-dev libpsl-dev libjemalloc-dev libgtest-dev libgmock-dev
  libmariadb-dev libsqlite3-dev
  curl skopeo zstd iproute2 redis-tools mariadb-server-core mariadb-client-core
)
# What scripts/test --full needs besides: linters, and what tries the packages.
KRAKEN_CHECK_PACKAGES=(clang-format-19 clang-tidy-19 debhelper patchelf lintian systemd systemd-container dbus)

say() { printf '%s\n' "$*" >&2; }
die() {
  say "error: $*"
  exit 1
}

# as_root COMMAND...: as it stands for root, else by sudo.
as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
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
  command -v apt-get >/dev/null || die "these Debian 12 packages are missing and there is no apt-get to install them: ${missing[*]}"
  [ "$(id -u)" -eq 0 ] || command -v sudo >/dev/null || die "these packages are missing: ${missing[*]}; as root, run: apt-get install ${missing[*]}"
  say "Installing from Debian: ${missing[*]}"
  as_root apt-get update -qq >&2 || die "apt-get update failed; check /etc/apt/sources.list and the network"
  local removes
  removes=$(as_root apt-get install --no-install-recommends -s "${missing[@]}" 2>/dev/null | sed -n 's/^Remv \([^ ]*\).*/\1/p')
  if [ -n "$removes" ]; then
    die "installing ${missing[*]} would remove: $(echo $removes). Kraken needs Boost 1.81, which cannot stand beside 1.74's headers. If that is fine, run: apt-get install ${missing[*]}"
  fi
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >&2 ||
    die "apt-get install failed; its last lines above say why"
}

# build PRESET [-DOPTION=VALUE...] [TARGET...]: configures and builds into build/PRESET. quick is a release that is optimised less, in the same
# folder: for what wants a binary soon. Where a release has been compiled already, its objects are kept, and only the link is the quick one.
build() {
  local preset=$1 options=(-DKRAKEN_UNIT_TESTS=ON)
  shift
  if [ "$preset" = quick ] && grep -qs '^KRAKEN_QUICK:BOOL=OFF' "$KRAKEN_ROOT/build/release/CMakeCache.txt"; then
    options+=(-DKRAKEN_QUICK=OFF -DKRAKEN_LTO=OFF)
  fi
  while [[ ${1:-} = -D* ]]; do
    options+=("$1")
    shift
  done
  local free_kb
  free_kb=$(df -Pk "$KRAKEN_ROOT" | awk 'NR==2 {print $4}')
  [ "$free_kb" -gt 3000000 ] || die "only $((free_kb / 1024)) MB are free under $KRAKEN_ROOT; a build needs 3 GB: free some and run this again"
  cd "$KRAKEN_ROOT"
  say "Building ($preset) ..."
  cmake --preset "$preset" "${options[@]}" >"build-$preset.log" 2>&1 || { cat "build-$preset.log" >&2; rm -f "build-$preset.log"; die "cmake --preset $preset failed"; }
  rm -f "build-$preset.log"
  # With huge pages for its heap the compiler waits less for memory, above all in a virtual machine.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1 cmake --build --preset "$preset" ${1:+--target "$@"} >&2 || die "the build failed; the first error above says where"
}
