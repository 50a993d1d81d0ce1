# What a cross-build for arm64 needs. Sourced after lib.sh.

KRAKEN_ARM64_SYSROOT=$KRAKEN_ROOT/build/arm64-sysroot

# Unpacks Debian's arm64 libraries and GCC's below build/. They are not installed, because several conflict with the host's.
# The compiler is clang, because conda-forge has no GCC 16 that cross-compiles for arm64.
prepare_arm64() {
  local root=$KRAKEN_ARM64_SYSROOT name link libraries=()
  install_packages clang-22 llvm-22 qemu-user binutils-aarch64-linux-gnu
  command -v micromamba >/dev/null || die "the arm64 build takes libstdc++ from conda-forge, but micromamba is missing; put it on PATH and run this again"
  for name in "${KRAKEN_BUILD_PACKAGES[@]}"; do [[ $name != *-dev ]] || libraries+=("$name"); done

  local state=$KRAKEN_ROOT/build/arm64-apt wanted
  local apt=(apt-get -qq -y --no-install-recommends -o APT::Architecture=arm64 -o APT::Architectures=arm64
    -o "APT::Sandbox::User=$(id -un)" -o "Dir::State=$state" -o "Dir::State::status=$state/status" -o "Dir::Cache=$state")
  mkdir -p "$state"/{lists,archives}/partial
  touch "$state/status"
  "${apt[@]}" update || die "cannot list Debian's arm64 packages; check /etc/apt/sources.list and the network"
  # With versions, so that a security update reaches the next package.
  wanted=$("${apt[@]}" --simulate install "${libraries[@]}" | grep ^Inst | sort && echo "GCC $KRAKEN_GCC_VERSION")
  [ "$wanted" != "$(cat "$root/packages" 2>/dev/null)" ] || return 0

  say "Unpacking Debian's arm64 libraries ..."
  rm -rf "$root" "$KRAKEN_ROOT/build/arm64" "$state"/archives/*.deb
  "${apt[@]}" --download-only install "${libraries[@]}"
  mkdir -p "$root/var/lib/dpkg/info"
  for name in "$state"/archives/*.deb; do
    dpkg-deb --vextract "$name" "$root" | sed 's/^[.]//' >"$root/var/lib/dpkg/info/$(dpkg-deb --field "$name" Package).list"
    rm "$name"
  done
  find "$root" -lname '/*' | while read -r link; do ln -sfnr "$root$(readlink "$link")" "$link"; done
  sed -i "s,\"/usr,\"$root/usr," "$root"/usr/lib/*/cmake/Snappy/*.cmake # the only ones with absolute paths
  conda_create "$root/gcc" {libgcc,libstdcxx}-devel_linux-aarch64="$KRAKEN_GCC_VERSION"
  # qemu and bundle.py look for the run-time libraries in Debian's directories, so the new ones replace Debian's.
  rm "$root"/lib/aarch64-linux-gnu/libgcc_s.so.1
  ln -sfr "$root"/gcc/lib/gcc/*/*/{libstdc++.so.6,libgcc_s.so.1} "$root/usr/lib/aarch64-linux-gnu/"
  echo "$wanted" >"$root/packages"
}
