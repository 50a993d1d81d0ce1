#!/usr/bin/env bash
# usage: host.sh facts | check | install | start | restart | reload | admit:LABEL | backups | mark:NAME | find:NAME | unmark:NAME
# rollout.sh runs this as root on a host, next to that host's files. Each action records its result last, in a hidden
# file in /etc/kraken, so that an interrupted one is planned again.
# shellcheck source-path=SCRIPTDIR disable=SC2154 # set in ./settings
set -euo pipefail
trap '' HUP PIPE
export LC_ALL=C DEBIAN_FRONTEND=noninteractive
umask 022
# shellcheck source=/dev/null
source ./settings
etc=/etc/kraken unit=kraken-$role stage=/usr/lib/kraken-stage
delivered=$(sed -n 's|^[0-9a-f]*  \(mirrors/.*\)|\1|p' "$etc/.$role.files" 2>/dev/null || true) # the earlier MIRROR_FILES
source ./host_checks.sh

die() { echo "$1" >&2 && exit 1; }
checksum() { [ ! -e "$1" ] || sha256sum <"$1" | cut -c -64; }
# shellcheck disable=SC2016 # dpkg's variables
installed() { cat /usr/lib/kraken/version 2>/dev/null || dpkg-query -W -f '${db:Status-Status} ${Version}' kraken | sed -n 's/^installed //p'; }
needs_package() { [[ $(installed 2>/dev/null) != "$version" || $(cat $etc/.package 2>/dev/null) != "$package" ]]; }

has_drifted() { grep -q mirrored-registries "$etc/.$role.files" && { kraken runtime check >/dev/null; [ $? = 1 ]; }; }

# Prints the status of an anonymous request to the service.
status_of() (
  exec 3<>"/dev/tcp/127.0.0.1/$health_port" && printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$1" >&3 &&
    read -rt 10 _ code _ <&3 && echo "$code"
)

facts() {
  local address state uid own holder node tls=$etc/tls
  [ "$role" = node ] || tls=/var/lib/kraken/agent/tls
  set +e
  if [[ $role = node && ! -e $tls/ca.crt && -e /var/lib/kraken/tls/ca.key ]] && ! grep -q '^tls:' $etc/node.yaml; then
    tls=/var/lib/kraken/tls
    echo generated_tls=yes
  fi
  echo "os=$(sed -n 's/^PRETTY_NAME=//p' /etc/os-release) on $(uname -m)"
  echo "architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')"
  echo "glibc=$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2)"
  [ -d /run/systemd/system ] && echo systemd=yes
  echo "free_mb=$(df -m --output=avail /var/lib /var/lib/kraken | tail -n 1)"
  echo "unresolved=$(for node in "${nodes[@]}"; do getent ahosts "$node" >/dev/null || printf ' %s' "$node"; done)"
  own=$(id -u kraken)
  while read -r _ address _ state _ _ _ uid _; do
    [[ $state = 0A && $uid != "$own" ]] || continue
    holder=$(ss -Hltnp "sport = :$((16#${address#*:}))" | sed -n '1s/.*(("\([^"]*\)",pid=\([0-9]*\).*/\1 (pid \2)/p')
    echo "port_$((16#${address#*:}))=${holder:-a process of user $uid}"
  done < <(grep -h ' 0A ' /proc/net/tcp{,6})
  echo "version=$(installed)"
  echo "package=$(cat $etc/.package)"
  echo "unit=$(systemctl is-active "$unit")"
  echo "started=$(cat "$etc/.$role.started")"
  echo "ca=$(checksum $tls/ca.crt)"
  (cd $etc && sha256sum --check --status ".$role.files") && ! has_drifted && echo "files=$(checksum "$etc/.$role.files")"
  [ -e "$etc/$role.yaml" ] && echo "config=$(grep -q "^# Written by Kraken's" "$etc/$role.yaml" && echo generated || echo manual)"
  [ "$role" = node ] && echo "status=$(kraken status --host "127.0.0.1:$health_port" -o json | tr -d '\n')"
  [[ $role = node && $is_open = true && $(status_of /status) = 401 ]] && echo logins=yes
  host_problems | sort -u | sed s/^/problem=/
  echo "time=$(date +%s)"
}

unpack_package() {
  [ "$(checksum kraken.deb)" = "$package" ] || die "the package was corrupted in transit"
  local offset=8 name size
  # A .deb is an ar archive, whose members have a header of 60 bytes.
  while read -r name _ _ _ _ size _ < <(dd if=kraken.deb bs=1 skip="$offset" count=60 status=none) && [[ $name != data.tar* ]]; do
    offset=$((offset + 60 + size + size % 2))
  done
  dd if=kraken.deb of="$name" bs=1M iflag=skip_bytes,count_bytes skip=$((offset + 60)) count="$size" status=none
  tar -xf "$name" -C $stage || die "cannot unpack the package"
}

install_package() {
  needs_package || return 0
  [ "$(checksum kraken.deb)" = "$package" ] || die "the package was corrupted in transit"
  local apt=(apt-get -qq -y -o DPkg::Lock::Timeout=300) options=(install --reinstall --allow-downgrades --no-install-recommends ./kraken.deb)
  rm -f $etc/.package "$etc/.$role.started"
  if command -v apt-get >/dev/null; then
    { "${apt[@]}" "${options[@]}" || { dpkg --configure -a; "${apt[@]}" update; "${apt[@]}" "${options[@]}"; }; } &>apt.log || die "$(tail apt.log)"
  else
    unpack_package
    $stage/usr/share/kraken/setup install "$version"
  fi
  echo "$package" >$etc/.package
}

# place SOURCE TARGET OWNER MODE
place() { install -D -o "$3" -g kraken -m "$4" "$1" "$2.new" && sync "$2.new" && mv "$2.new" "$2"; }

# place_files DIRECTORY ENVIRONMENT_FILE
place_files() {
  local name begin="# Variables of $role.yaml from the deployment. Later lines win." end="# End of the variables of $role.yaml."
  (cd files && sha256sum --check --quiet ../SHA256SUMS)
  while read -r _ name; do
    case $name in
      *.key | */users | mirrors/*) place "files/$name" "$1/$name" kraken 600 ;;
      node.yaml) place "files/$name" "$1/$name" root 640 ;; # may hold a backend's credentials
      *) place "files/$name" "$1/$name" root 644 ;;
    esac
  done <SHA256SUMS
  for name in $delivered; do [ -e "files/$name" ] || rm -f "$1/$name"; done
  {
    [ ! -s variables ] || printf '%s\n' "$begin" "$(<variables)" "$end"
    grep -Esv '^(ENABLE_AUTH|AUTH_SECRET|KRAKEN_TOKEN)=' /etc/default/kraken | sed "/^$begin/,/^$end/d" || true
    [ ! -s secret ] || printf "ENABLE_AUTH=true\nAUTH_SECRET='%s'\n" "$(<secret)"
    [[ -s secret || ! -s token ]] || echo "KRAKEN_TOKEN=$(<token)"
  } >default
  place default "$2" root 600
}

install_files() {
  rm -f "$etc/.$role.files"
  place_files $etc /etc/default/kraken
}

# A unit that the operator enabled stays as it is.
stop_unpacking() {
  [[ $role = agent && -e $etc/unpack-images && ! -e files/unpack-images ]] || return 0
  ! systemctl is-enabled --quiet kraken-unpack || systemctl disable --quiet --now kraken-unpack
  rm $etc/unpack-images
}

fail_with_log() {
  journalctl --unit "$unit" --lines 10 --output cat >&2
  die "$unit $1"
}

wait_until_ready() {
  SECONDS=0
  until [ "$(status_of /readyz 2>/dev/null)" = 200 ]; do
    systemctl is-active --quiet "$unit" || fail_with_log "has exited"
    ((SECONDS < 300)) || fail_with_log "is not ready after five minutes"
    sleep 0.5
  done
}

check_agent() {
  local began=${EPOCHREALTIME/./}
  kraken pull "127.0.0.1:$registry_port/kraken/dist:latest" image &>pull.log || die "$(tail -n 1 pull.log)"
  echo "pulled the test image in $(((${EPOCHREALTIME/./} - began) / 1000)) ms"
  [ ! -e files/unpack-images ] || systemctl enable --quiet --now kraken-unpack
  [ -e files/mirrored-registries ] || return 0
  kraken runtime configure --yes >runtime.log
  grep 'to apply' runtime.log || true
}

# An action of an interrupted run may still be finishing.
exec 9>/run/kraken-deploy.lock
flock --wait 900 9 || die "another deployment holds /run/kraken-deploy.lock"

case $1 in check | install | start | restart | reload) # not in /tmp, which may forbid programs
  trap 'rm -rf $stage' EXIT
  rm -rf $stage
  mkdir $stage
  ;;
esac

case $1 in
  facts) facts 2>/dev/null ;;
  backups) describe_backups ;;
  mark:*) with_marker "${1#*:}" touch ;;
  find:*) with_marker "${1#*:}" test -e ;;
  unmark:*) with_marker "${1#*:}" rm ;;
  check) # of a running service
    create_directories
    check_configuration
    ;;
  install) # a refused configuration leaves the installed package, with which the node can be started again
    create_user
    create_directories
    check_configuration
    install_package
    ;;
  start | restart)
    create_user
    create_directories
    check_configuration
    rm -f "$etc/.$role.started"
    stop_unpacking
    install_package
    install_files
    allow_directories
    systemctl enable --quiet "$unit"
    systemctl restart "$unit" 2>/dev/null || fail_with_log "did not start"
    [ "$1" = start ] || wait_until_ready
    [ "$role" = node ] || check_agent
    cp SHA256SUMS "$etc/.$role.files"
    echo "$started" >"$etc/.$role.started"
    ;;
  reload)
    check_configuration installed
    stop_unpacking
    install_files
    systemctl reload "$unit"
    [ "$role" = node ] || check_agent
    cp SHA256SUMS "$etc/.$role.files"
    ;;
  admit:*) # the new node may have reached only some of the others so far
    for _ in {1..15}; do
      kraken repair replace "${1#*:}" --host "127.0.0.1:$health_port" &>admit.log && exit
      sleep 2
    done
    die "$(<admit.log)"
    ;;
  *) die "unknown action $1" ;;
esac
