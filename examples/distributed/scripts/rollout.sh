# Sourced by the deploying scripts: gathers facts, asks `kraken rollout next` for a step, and has host.sh run it.
# shellcheck shell=bash source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

dry_run='' is_local='' steps=0 arguments=() left_out=0
for argument in "$@"; do
  case $argument in --dry-run) dry_run=yes ;; -*) usage 2 >&2 ;; *) arguments+=("$argument") ;; esac
done
umask 077
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# prepare [OPTION...]: generates the hosts' files in $work. state/ does not change until a plan has been accepted.
prepare() {
  local file files=()
  exec 9<"$top"
  flock --wait 3 9 || die "another deployment is running in $top"
  for file in "$top"/{.env,cluster_param.sh,agent_param.sh}; do [ ! -e "$file" ] || files+=("$file"); done
  [ ! -d "$state/pki" ] || cp -RpL "$state/pki" "$work"
  (load_site "$state" && printf '%s\n' "${registries[@]}" && { [ ! -e "$state/names" ] || cat "$state/names"; }) >"$work/names"
  run_kraken config from-env "${files[@]}" --out "$work" --packages "$(realpath -m "$scripts/../../../dist")" "$@"
  unset KRAKEN_CA KRAKEN_CERT
  load_site "$work"
}

save_state() {
  mkdir -p "$state"
  cp "$work"/{site.sh,nginx.conf,names} "$state"
  if [ -d "$state/pki" ]; then
    cp -Rpu "$work/pki/." "$state/pki/"
  elif [ -d "$work/pki" ]; then
    cp -RpT "$work/pki" "$state/pki.new" && sync -f "$state" && mv "$state/pki.new" "$state/pki"
  fi
  sync -f "$state"
}

# remote HOST COMMAND: runs a shell command, which must not contain single quotes, as root.
remote() {
  local options command="\$([ \$(id -u) = 0 ] || echo sudo -n) sh -ec '$2'"
  [ -z "$is_local" ] || { sh -c "$command"; return; }
  mapfile -t options < <(xargs -r printf '%s\n' <<<"$ssh_options")
  ssh "${options[@]}" ${ssh_user:+-l "$ssh_user"} -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=10 \
    -o ControlMaster=auto -o ControlPersist=20 -o ControlPath="$work/%C" "$1" "$command" 9<&-
}

# on_host ROLE HOST ACTION [PACKAGE]
on_host() {
  local sent=settings
  case $3 in check | install | start | restart | reload) sent=. ;; esac
  # shellcheck disable=SC2016 # expanded on the host
  tar -chf - -C "$scripts" host.sh host_checks.sh -C "$work/$1/$2" "$sent" ${4:+-C "$work" "$4"} |
    remote "$2" 'd=$(mktemp -d); trap "rm -rf $d" EXIT; cd $d; tar -xmof -; bash host.sh '"$3"
}

gather() {
  local facts=$work/facts/$1/$2
  on_host "$1" "$2" facts >"$facts" 2>"$facts.log" || echo "error=$(grep -v ^tar: "$facts.log" | tail -n 1 | tr -d '\r')" >"$facts"
  echo "local_time=$(date +%s)" >>"$facts"
}

act() {
  local facts=$work/facts/$1/$2
  {
    if [ "$1 $3 $scheme" = "agent restart https" ]; then
      "$KRAKEN" cert token --agents --replace --node "$registry" >"$work/$1/$2/token" 2>"$facts.token" || ! cat "$facts.token"
    fi && on_host "$@"
  } >"$facts.log" 2>&1 || echo "failed=$(tail -n 1 "$facts.log") ($3 failed)" >>"$facts"
  sed "s/^/  $2  /" "$facts.log"
  [ "$1" = node ] || grep -q ^failed= "$facts" || gather "$1" "$2"
}

# each FUNCTION ROLE "HOST..." [ARGUMENT...]: ten hosts at a time.
each() {
  local host count=0
  for host in $3; do
    "$1" "$2" "$host" "${@:4}" </dev/null &
    ((++count % 10)) || wait
  done
  wait
}

is_reachable() { ! grep -q ^error= "$work/facts/node/$1"; }

# Proves that the nodes share the backup directory, and that all can use it.
check_backups() {
  local directory node first='' uid first_uid used problem problems=() is_new='' marker=${work##*.}
  # shellcheck disable=SC1090,SC2154 # generated
  directory=$(source "$work/node/${nodes[0]}/settings" && echo "$backup_dir")
  [[ -n $directory && $directory != /var/backups/kraken ]] || return 0
  for node in "${nodes[@]}"; do
    is_reachable "$node" || continue
    read -r uid used problem < <(on_host node "$node" backups | tail -n 1) || die "$node: cannot check $directory"
    [ -n "$first" ] || first=$node first_uid=$uid
    [[ -n $problem || $uid = "$first_uid" || $uid$first_uid = *any* ]] || problem="the user kraken has UID $uid, but $first_uid on $first; shared backups need one UID"
    [ -z "$problem" ] || problems+=("$node: $problem")
    [ "$used" = yes ] || is_new=yes
  done
  if on_host node "$first" "mark:$marker"; then
    for node in "${nodes[@]}"; do
      ! is_reachable "$node" || on_host node "$node" "find:$marker" || problems+=("$node: $directory is not shared with $first; mount the same storage on all nodes")
    done
    on_host node "$first" "unmark:$marker"
  else
    problems+=("$first: cannot write to $directory")
  fi
  [ "${#problems[@]}" != 0 ] || return 0
  [ -z "$is_new" ] || die "$(printf '%s\n' "${problems[@]}")"
  # The nodes already run like this, and a failed share must not hold up their repair.
  printf 'error: %s\n' "${problems[@]}" >&2
  left_out=8
}

# A file that only the last node refuses must not come to light after the others have restarted.
check_nodes() {
  echo "Checking the new configuration on all nodes"
  each act node "${nodes[*]}" check kraken.deb
  ! (cd "$work/facts/node" && grep -q ^failed= -- "${nodes[@]}") || die "no node was restarted. Fix the cause and run this again."
}

# roll ROLE HOST...: returns when these hosts have reached the goal.
roll() {
  local role=$1 all=${*:2} line action hosts package text previous='' repeats=0 saved='' checked='' began
  local next=(rollout next --goal "$work/goal.json" --facts "$work/facts/$1" --role "$1")
  mkdir -p "$work/facts/$role"
  each gather "$role" "$all"
  if [ -n "$dry_run" ]; then
    run_kraken "${next[@]}" --dry-run
    [ "$role" = agent ] || check_backups
    return
  fi
  echo "+ kraken ${next[*]}" >&2
  while :; do
    line=$("$KRAKEN" "${next[@]}" --done "$steps") || { left_out=$? && [ "$left_out" = 8 ]; } || exit "$left_out"
    [ "$role$saved" != node ] || { check_backups; save_state; saved=yes; }
    IFS='|' read -r action hosts package text <<<"$line"
    if [ "$action ${hosts:-$text}" = "$previous" ]; then repeats=$((repeats + 1)); else repeats=0 previous="$action ${hosts:-$text}"; fi
    case $action in
      done) return ;;
      wait)
        ((repeats % 30)) || echo "waiting: $text"
        [ -z "$is_local" ] || ((repeats < 4)) || { echo "Run this script on the other nodes, with the same CLUSTER_NODE_n." && exit; }
        sleep 2
        ;;
      *)
        ((repeats < 3)) || die "$hosts keeps needing '$action'; see journalctl -u kraken-$role there"
        [ "$role $action$checked" != "node restart" ] || { check_nodes; checked=yes; }
        echo "$text"
        steps=$((steps + 1)) began=$SECONDS
        each act "$role" "$hosts" "$action" "$package"
        # shellcheck disable=SC2086 # a list
        if ! (cd "$work/facts/$role" && grep -q ^failed= $hosts); then
          echo "  ok, $((SECONDS - began)) s"
        elif [ "$role" = node ]; then
          previous=$(sed -n 's/^version=//p' "$work/facts/node/${hosts%% *}")
          [ "$action" != install ] || previous='' # the nodes were not started
          die "stopped at $hosts. Fix the cause and run this again.${previous:+ To go back, restore the settings and run:
  KRAKEN_VERSION=$previous $scripts/production_deploy.sh}"
        fi
        ;;
    esac
    [ "$role" = agent ] || each gather node "$all"
  done
}

# Stores the package in the cluster, for /install and for the agents' test pull.
publish() {
  local tag
  for registry in "${registries[@]}"; do
    for tag in "$package_tag" latest; do
      "$KRAKEN" push "$work/package" "$registry/kraken/dist:$tag" &>"$work/push.log" || continue 2
    done
    return
  done
  die "no node accepted the package: $(tail -n 1 "$work/push.log")" 4
}
