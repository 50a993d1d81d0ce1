# Makes this host a Kraken agent: curl ... /install | bash [-s -- --dry-run | --uninstall | --no-runtime]
# With TLS, `kraken cert token --agents` prints the whole command. Without, the URL is http://NODE:5000/install.
# Reads KRAKEN_TOKEN or AUTH_SECRET, VM_IP, VM_ID, CACHE_{SIZE,RESERVE}, AGENT_{REGISTRY,PEER,SERVER}_PORT and MIRROR_REGISTRIES.
# UNPACK_IMAGES=true also enables kraken-unpack.service, for `kraken preheat start --unpack`.
# The cluster supplies their defaults. MIRROR_REGISTRIES adds to the cluster's list.
# KRAKEN_PACKAGE names a .deb file to use instead of the cluster's, for a host of another architecture.
# The body is one group, which Bash parses whole before it runs any of it.
# shellcheck shell=bash disable=SC2154 # the node fills in the cluster's settings
{
  set -euo pipefail
  # CLUSTER SETTINGS
  for default in "${defaults[@]}"; do
    name=${default%%=*}
    [ -n "${!name:-}" ] || printf -v "$name" %s "${default#*=}"
  done
  config=/etc/kraken/agent.yaml
  header="# Written by Kraken's install script, which keeps your changes."
  stale_header="# Written by Kraken's install script." # of a file into which the script put defaults that are unsafe
  ports=("${AGENT_REGISTRY_PORT:-16000}" "${AGENT_PEER_PORT:-16001}" "${AGENT_SERVER_PORT:-16002}")
  token=${KRAKEN_TOKEN:-} secret=${AUTH_SECRET:-} dry_run='' uninstall='' runtime=yes restart='' steps=0
  [ "${CONFIGURE_RUNTIMES:-}" != false ] || runtime=''

  die() { echo "error: $1" >&2 && exit "${2:-1}"; }
  as_root() { if [ "$EUID" = 0 ]; then "$@"; else sudo "$@"; fi; }
  apt_get() { as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o DPkg::Lock::Timeout=300 "$@" >/dev/null; }

  # step DESCRIPTION COMMAND...
  step() {
    echo "$((++steps)). ${dry_run:+would }$1"
    [ -n "$dry_run" ] || "${@:2}" </dev/null
  }

  check_host() {
    local port
    [[ ${CACHE_SIZE:-0} =~ ^(0|[0-9.]+\ ?([KMGTkmgt]i?[Bb]?|[Bb]))$ ]] || die "CACHE_SIZE must be a size such as 10GB"
    [[ -z ${VM_IP:-} || " $(hostname -I) " = *" $VM_IP "* ]] || die "VM_IP $VM_IP is not an address of this host"
    systemctl is-active --quiet kraken-agent && return
    for port in "${ports[@]}"; do
      ! grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0-9A-F:]+ 0A" /proc/net/tcp{,6} || die "port $port is in use"
    done
  }

  check_token() {
    [ -n "$ca" ] || return 0
    if [ -z "$token$secret$dry_run" ] && ! as_root test -e /var/lib/kraken/agent/tls/agent.crt; then
      { printf 'Join token: ' >/dev/tty && read -rs token </dev/tty && echo && [ -n "$token" ]; } 2>/dev/null ||
        die "set KRAKEN_TOKEN to a join token; create one on a node with: sudo kraken cert token --agents"
    fi
    [[ -z $token || $token = "K1.$(sed /-----/d <<<"$ca" | base64 -d | sha256sum | cut -c -64)."* ]] ||
      die "the join token does not match this cluster's CA"
  }

  package_member() {
    local offset=8 name size
    # A .deb is an ar archive, whose members have a header of 60 bytes.
    while read -r name _ _ _ _ size _ < <(dd if="$work/kraken.deb" bs=1 skip="$offset" count=60 status=none) && [[ $name != "$1".tar* ]]; do
      offset=$((offset + 60 + size + size % 2))
    done
    dd if="$work/kraken.deb" bs=1M iflag=skip_bytes,count_bytes skip=$((offset + 60)) count="$size" status=none
  }

  check_architecture() {
    local control host
    host=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    control=$(package_member control | tar -xzO ./control) || die "the package is not a .deb file from scripts/package"
    grep -qx "Architecture: $host" <<<"$control" || die "the package is not for $host; set KRAKEN_PACKAGE to the path of kraken_VERSION_$host.deb"
  }

  remove_package() { if [ -e /usr/lib/kraken/version ]; then as_root /usr/share/kraken/setup purge; else apt_get purge kraken; fi; }

  download_package() {
    local registry from
    echo "$ca" >"$work/ca.crt"
    for registry in "${registries[@]}" ''; do
      [ -n "$registry" ] || die "no node served the package with SHA-256 $sha256" 4
      from=("http://$registry/install/package")
      [ -z "$ca" ] || from=(--cacert "$work/ca.crt" --connect-to "::$registry" https://kraken/install/package)
      curl -fsS --noproxy '*' --connect-timeout 5 --speed-time 30 -o "$work/kraken.deb" "${from[@]}" &&
        sha256sum --check --status <<<"$sha256  $work/kraken.deb" && break
    done
  }

  install_package() {
    local options=(install --reinstall --allow-downgrades --no-install-recommends "$work/kraken.deb")
    if [ -n "${KRAKEN_PACKAGE:-}" ]; then cp "$KRAKEN_PACKAGE" "$work/kraken.deb"; else download_package; fi
    check_architecture
    if command -v apt-get >/dev/null; then
      apt_get "${options[@]}" 2>/dev/null || { apt_get update && apt_get "${options[@]}"; }
    else
      package_member data | tar -xzp --no-overwrite-dir -C "$work" && as_root sh "$work/usr/share/kraken/setup" install
    fi || die "the package was not installed"
    as_root rm -f /etc/kraken/.agent.started
    as_root tee /etc/kraken/.package <<<"$sha256" >/dev/null
  }

  write_config() {
    kraken config check --kind agent "$work/agent.yaml" >/dev/null || die "check VM_IP, VM_ID, CACHE_SIZE, CACHE_RESERVE and the ports"
    as_root rm -f /etc/kraken/.agent.started
    as_root install -m 644 "$work/agent.yaml" "$config"
  }

  drop_former_defaults() {
    as_root rm -f /etc/kraken/.agent.started
    as_root sed -i -e '/^  tags: stale_without_quorum$/d' -e '/^p2p: {encryption: off}$/d' -e "s/^$stale_header\$/$header/" "$config"
  }

  start_agent() {
    if [ -n "$token$secret" ]; then
      as_root grep -sv "^\(KRAKEN_TOKEN${secret:+\|ENABLE_AUTH\|AUTH_SECRET}\)=" /etc/default/kraken >"$work/default" || true
      [ -z "$token" ] || echo "KRAKEN_TOKEN=$token" >>"$work/default"
      [ -z "$secret" ] || printf "ENABLE_AUTH=true\nAUTH_SECRET='%s'\n" "$secret" >>"$work/default"
      as_root install -D -m 600 "$work/default" /etc/default/kraken
    fi
    as_root systemctl enable --quiet kraken-agent
    if ! as_root systemctl restart kraken-agent; then
      as_root journalctl --unit kraken-agent --lines 10 --output cat >&2
      die "the agent did not start"
    fi
    as_root touch /etc/kraken/.agent.started
  }

  test_pull() {
    as_root kraken health --agent --wait 60 >/dev/null
    as_root kraken pull "localhost:${ports[0]}/kraken/dist:latest" "$work/image" >/dev/null
  }

  for argument in "$@"; do
    case $argument in
      --dry-run) dry_run=yes ;;
      --uninstall) uninstall=yes ;;
      --no-runtime) runtime='' ;;
      *) die "unknown option $argument; use --dry-run, --uninstall or --no-runtime" 2 ;;
    esac
  done
  [ -d /run/systemd/system ] || die "this script requires systemd"
  as_root true || die "run this script as root or with permission to use sudo"

  if [ -n "$uninstall" ]; then
    command -v kraken >/dev/null || die "Kraken is not installed"
    step "restore the container runtimes' settings" as_root kraken runtime remove --yes
    ! systemctl is-enabled --quiet kraken-unpack 2>/dev/null || step "stop kraken-unpack" as_root systemctl disable --quiet --now kraken-unpack
    step "stop the agent" as_root systemctl disable --quiet --now kraken-agent
    [ -e /etc/kraken/node.yaml ] || step "remove the package, keeping /var/lib/kraken" remove_package
    exit
  fi

  check_host
  check_token
  [ -z "${KRAKEN_PACKAGE:-}" ] || sha256=$(sha256sum <"$KRAKEN_PACKAGE" | cut -c -64) || die "cannot read KRAKEN_PACKAGE"
  work=$(mktemp -d)
  trap 'as_root rm -rf "$work"' EXIT
  cat >"$work/agent.yaml" <<END
$header
agent:
  host: "${VM_IP:-127.0.0.1}"
  label: "${VM_ID:-}"
  registry_port: ${ports[0]}
  peer_port: ${ports[1]}
  server_port: ${ports[2]}
store: {size: "${CACHE_SIZE:-0}", reserve: "${CACHE_RESERVE:-20%}"}
$cluster_yaml
END
  if ! command -v kraken >/dev/null || ! as_root grep -qsx "$sha256" /etc/kraken/.package; then
    step "install the package" install_package
    restart=yes
  fi
  if [ ! -e "$config" ]; then
    step "write $config" write_config
  elif as_root grep -qxF "$stale_header" "$config"; then
    step "remove the former defaults of agent.tags and p2p.encryption from $config" drop_former_defaults
  else
    step "keep $config; delete it to have it written again" true
  fi
  if [ -n "$restart" ] || [ ! -e /etc/kraken/.agent.started ] || ! systemctl is-active --quiet kraken-agent; then
    step "start the agent" start_agent
  fi
  step "pull a test image" test_pull
  IFS=', ' read -ra mirrored <<<"${MIRROR_REGISTRIES:-}"
  [ -e /var/lib/kraken-runtime ] && [ -z "${MIRROR_REGISTRIES:-}" ] || mirrored+=("${registries[@]}")
  [ -z "$runtime" ] || step "configure the container runtimes" as_root kraken runtime configure --yes --with-cluster-list ${mirrored:+--registry "${mirrored[@]}"}
  [ "${UNPACK_IMAGES:-}" != true ] || step "start kraken-unpack" as_root systemctl enable --quiet --now kraken-unpack
  step "run kraken doctor" as_root kraken doctor
}
