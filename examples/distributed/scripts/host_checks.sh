# Sourced by host.sh: what a host must offer before its service is stopped, and the directories that it gets.
# shellcheck shell=bash disable=SC2154 # set in ./settings and host.sh
default_uid=461 # as in the package's sysusers.d

nearest_existing() { if [ -e "$1" ]; then echo "$1"; else nearest_existing "$(dirname "$1")"; fi; }
mount_point() { findmnt -no TARGET --target "$(nearest_existing "$1")" | tail -n 1; }
is_empty() { [ ! -e "$1" ] || { [ -d "$1" ] && [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit 2>&1)" ]; }; }
# Such a directory is handed to the user kraken.
is_unused() { [ ! -e "$1" ] || { is_empty "$1" && [ "$(stat -Lc %u "$1")" = 0 ]; }; }

# as_uid UID COMMAND...
as_uid() {
  local groups=--clear-groups
  ! getent passwd "$1" >/dev/null || groups=--init-groups
  setpriv --reuid "$1" --regid "$(id -g "$1" 2>/dev/null || echo "$1")" $groups "${@:2}"
}

can_back_up() {
  is_unused "$backup_dir" || as_uid "$1" test -w "$backup_dir" -a '(' ! -e "$backup_dir/kraken-backup" -o -w "$backup_dir/kraken-backup" ')'
}

# The UID that the user kraken has or will get: that of existing backups, so that it can read them.
service_uid() {
  id -u kraken 2>/dev/null && return
  if [ -z "$backup_dir" ] || can_back_up $default_uid; then echo $default_uid; else stat -Lc %u "$(nearest_existing "$backup_dir/kraken-backup")"; fi
}

# Prints why the service could not write below a path.
location_problem() {
  local existing target protection=''
  existing=$(nearest_existing "$1")
  while read -r target; do
    [[ $1/ != "${target%/}"/* ]] || mountpoint -q "$target" || echo "$target is in /etc/fstab but is not mounted; mount it for $1"
  done < <(findmnt --fstab -lno TARGET)
  [ -d "$existing" ] || echo "$existing is not a directory"
  [[ $(findmnt -no OPTIONS --target "$existing" | tail -n 1), != ro,* ]] || echo "$1 is on a read-only file system"
  [[ $existing = "$1" || $existing = /var/lib/kraken* ]] || as_uid "$uid" test -x "$existing" || echo "the user kraken cannot enter $existing"
  case $(realpath -m "$1")/ in /home/* | /root/*) protection=ProtectHome ;; /tmp/* | /var/tmp/*) protection=PrivateTmp ;; esac
  [[ -z $protection || (-e $etc/$role.yaml && $(systemctl show -P $protection "$unit") = no) ]] ||
    echo "$1 is hidden from the service by $protection; choose another directory"
}

# abandoned_data SECTION NEW_PATH
abandoned_data() {
  local old
  is_empty "$2" || return 0
  old=$(kraken config print --config "$etc/node.yaml" | sed -n "/^$1:/,/^[^ ]/s/^  path: *//p" | tr -d '"')
  is_empty "$old" || echo "$1.path would change to the empty $2; stop the node and move $old there first"
}

host_problems() {
  local path uid
  uid=$(service_uid)
  for path in "${data_dirs[@]}" "${log_files[@]%/*}" ${backup_dir:+"$backup_dir"}; do location_problem "$path"; done
  for path in "${data_dirs[@]}" "${log_files[@]}"; do
    [[ -e $path || " ${log_files[*]} " != *" $path "* ]] || path=${path%/*}
    [[ $path = /var/lib/kraken/* && -z $(id -u kraken) ]] || is_unused "$path" || as_uid "$uid" test -w "$path" ||
      echo "the user kraken (UID $uid) cannot write to $path; change its owner"
  done
  for path in "${data_dirs[@]}"; do # the service closes its own directories, and refuses others that are open
    [[ ! -d $path || $(stat -Lc '%u %a' "$path") =~ ^$uid\ |0$ ]] || ! as_uid "$uid" test -w "$path" ||
      echo "other accounts have access to $path; give it to the user kraken, or run chmod o= on it"
  done
  [ "$(mount_point "${data_dirs[0]}")" = "$(mount_point "${data_dirs[1]}")" ] ||
    echo "${data_dirs[0]} and ${data_dirs[1]} must be on one file system; use a directory below the mount point"
  if [[ $role = node && -e $etc/node.yaml ]]; then
    abandoned_data blobs "${data_dirs[0]}"
    abandoned_data metadata "${data_dirs[2]}"
  fi
}

# Prints "UID USED PROBLEM". USED tells whether the node already runs with this directory.
describe_backups() {
  local uid used=no problem=''
  uid=$(service_uid)
  ! grep -qsF "\"-$backup_dir\"" "/etc/systemd/system/$unit.service.d/backup.conf" || used=yes
  if ! id kraken &>/dev/null && getent passwd "$uid" >/dev/null; then
    problem="the user kraken needs UID $uid for $backup_dir, but $(id -nu "$uid") has it; free that UID, or change the directory's owner"
  elif ! can_back_up "$uid"; then
    problem="the user kraken (UID $uid) cannot write to $backup_dir; give it the same UID on all nodes, and that directory"
  fi
  is_unused "$backup_dir" || uid=any # writing was tried
  echo "$uid $used $problem"
}

# with_marker NAME COMMAND...: runs the command on a file where the backups will be. NFS may deny that to root.
with_marker() {
  local directory
  directory=$(nearest_existing "$backup_dir")
  "${@:2}" "$directory/.kraken-$1" 2>/dev/null || as_uid "$(stat -Lc %u "$directory")" "${@:2}" "$directory/.kraken-$1"
}

create_user() {
  id kraken &>/dev/null || echo "u kraken $(service_uid) \"Kraken registry\" /var/lib/kraken" | systemd-sysusers - 2>/dev/null ||
    die "cannot create the user kraken"
}

create_directories() {
  local path
  [ -e /var/lib/kraken ] || install -d -o kraken -g kraken -m 700 /var/lib/kraken
  for path in "${data_dirs[@]}" "${log_files[@]%/*}" ${backup_dir:+"$backup_dir"}; do
    runuser -u kraken -- sh -c "umask 077; mkdir -p \"\$0\" && test -w \"\$0\"" "$path" 2>/dev/null && continue
    [[ $path != /var/lib/kraken/* || $(mount_point "$path") != "$(mount_point /var/lib/kraken)" ]] || continue # systemd hands it over
    ! is_unused "$path" || install -d -o kraken -g kraken -m 700 "$path" || die "cannot create $path for the user kraken"
  done
}

# The unit may otherwise write only to /var/lib/kraken. Deployed hosts have the file under this name.
allow_directories() {
  local path
  {
    echo '[Unit]'
    printf 'RequiresMountsFor="%s"\n' "${data_dirs[@]}"
    echo '[Service]'
    for path in "${writable[@]}"; do echo "ReadWritePaths=\"-$path\""; done
  } >backup.conf
  place backup.conf "/etc/systemd/system/$unit.service.d/backup.conf" root 644
  systemctl daemon-reload
}

# check_staged_files BINARY: runs `kraken config check` as the service would see the files in /etc/kraken.
check_staged_files() {
  local variables
  mapfile -t variables < <(systemctl show -P Environment "$unit" | xargs -r printf '%s\n')
  # shellcheck disable=SC2016 # for the inner shell
  unshare --mount sh -ec 'mount --bind "$0" /etc/kraken; mount --bind "$1" /etc/default/kraken; shift; exec "$@"' "$stage/etc" "$stage/default" \
    runuser -u kraken -- env -i "${variables[@]}" "$1" config check --kind "$role" --config "$etc/$role.yaml" 2>&1
}

# check_configuration [installed]: has the new binary, or the installed one, check the new files before either is in place.
check_configuration() {
  local binary=/usr/bin/kraken errors
  mkdir -p "$etc" /etc/default
  [ -e /etc/default/kraken ] || install -m 600 /dev/null /etc/default/kraken
  cp -aT "$etc/" "$stage/etc"
  place_files "$stage/etc" "$stage/default"
  chown kraken "$stage/default"
  if [ $# = 0 ] && needs_package; then
    unpack_package
    binary=$stage$binary
  fi
  errors=$(check_staged_files "$binary") || die "the new configuration does not work on this host, so nothing was stopped: $errors"
}
