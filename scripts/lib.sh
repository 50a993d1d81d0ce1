# Shared by the scripts beside it; sourced, never run. Bash.

set -euo pipefail
KRAKEN_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# Everything comes from Debian 12. What each is for: docs/design/architecture.md, "Dependencies".
KRAKEN_PACKAGES=(
  clang-19 lld-19 llvm-19 libclang-rt-19-dev cmake ninja-build ccache pkg-config git python3 python3-pip ca-certificates
  libboost1.81-dev libboost-url1.81-dev librocksdb-dev libsnappy-dev libbz2-dev liblz4-dev libzstd-dev zlib1g-dev libisal-dev libssl-dev
  nlohmann-json3-dev libxxhash-dev libmurmurhash-dev protobuf-compiler libprotobuf-dev libyaml-cpp-dev libpugixml-dev
  libspdlog-dev libfmt-dev libcli11-dev prometheus-cpp-dev libcivetweb-dev libre2-dev libpsl-dev libjemalloc-dev libgtest-dev libgmock-dev
  libmariadb-dev libsqlite3-dev libtomlplusplus-dev
  curl skopeo zstd iproute2 redis-tools mariadb-server-core mariadb-client-core
)
KRAKEN_TEST_PACKAGES=(python3-pytest python3-pytest-timeout python3-pytest-xdist python3-markdown-it python3-selenium python3-yaml tinyproxy-bin libnss-wrapper rocksdb-tools)
# For scripts/test --full: linters, a browser, Prometheus, and the tools that build and test packages.
KRAKEN_CHECK_PACKAGES=(clang-format-19 clang-tidy-19 debhelper patchelf lintian systemd systemd-container dbus
  shellcheck openssh-server sudo nginx libnginx-mod-stream chromium chromium-driver fonts-inter-variable prometheus)
# For scripts/test --long: container runtimes, and the contents of stand-in images.
KRAKEN_LONG_PACKAGES=(docker.io containerd podman runc containernetworking-plugins iptables busybox-static)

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

# package_of_commit: prints the Debian package in dist/ that was built from the checked-out source, if there is one.
package_of_commit() {
  local commit
  commit=$(git -C "$KRAKEN_ROOT" describe --always --dirty --abbrev=7 --exclude='*' 2>/dev/null) || return 0
  [[ $commit = *-dirty ]] || compgen -G "$KRAKEN_ROOT/dist/kraken_*.${commit}_$(dpkg --print-architecture).deb" || true
}

# configure PRESET [-DOPTION=VALUE...]: configures build/PRESET. The preset quick is a less optimised release in the same directory; an
# optimised build that is already there stays optimised.
configure() {
  local preset=$1 output
  if [ "$preset" = quick ] && grep -qs '^KRAKEN_QUICK:BOOL=OFF' "$KRAKEN_ROOT/build/release/CMakeCache.txt"; then preset=release; fi
  output=$(cmake -S "$KRAKEN_ROOT" --preset "$preset" -DKRAKEN_UNIT_TESTS=ON "${@:2}" 2>&1) || { say "$output"; die "cmake --preset $preset failed"; }
}

# build PRESET [-DOPTION=VALUE...] [TARGET...]
build() {
  local preset=$1 options=()
  shift
  while [[ ${1:-} = -D* ]]; do
    options+=("$1")
    shift
  done
  local free_kb
  free_kb=$(df -Pk "$KRAKEN_ROOT" | awk 'NR==2 {print $4}')
  [ "$free_kb" -gt 3000000 ] || die "only $((free_kb / 1024)) MB are free under $KRAKEN_ROOT; a build needs 3 GB: free some and run this again"
  cd "$KRAKEN_ROOT"
  say "Building ($preset) ..."
  configure "$preset" "${options[@]}"
  # With huge pages for its heap the compiler waits less for memory, above all in a virtual machine.
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1 cmake --build --preset "$preset" -j "$(nproc)" ${1:+--target "$@"} >&2 ||
    die "the build failed; see the first error above"
}
