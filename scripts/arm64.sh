# What a cross-build for arm64 needs. Sourced after lib.sh.

KRAKEN_ARM64_SYSROOT=$KRAKEN_ROOT/build/arm64-sysroot

# Unpacks Debian's arm64 libraries below build/. They are not installed, because several conflict with the host's.
prepare_arm64() {
  local root=$KRAKEN_ARM64_SYSROOT name link libraries=(libstdc++-12-dev)
  install_packages qemu-user binutils-aarch64-linux-gnu
  for name in "${KRAKEN_BUILD_PACKAGES[@]}"; do [[ $name != *-dev ]] || libraries+=("$name"); done

  local state=$KRAKEN_ROOT/build/arm64-apt wanted
  local apt=(apt-get -qq -y --no-install-recommends -o APT::Architecture=arm64 -o APT::Architectures=arm64
    -o "APT::Sandbox::User=$(id -un)" -o "Dir::State=$state" -o "Dir::State::status=$state/status" -o "Dir::Cache=$state")
  mkdir -p "$state"/{lists,archives}/partial
  touch "$state/status"
  "${apt[@]}" update || die "cannot list Debian's arm64 packages; check /etc/apt/sources.list and the network"
  # With versions, so that a security update reaches the next package.
  wanted=$("${apt[@]}" --simulate install "${libraries[@]}" | grep ^Inst | sort)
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
  echo "$wanted" >"$root/packages"
}
