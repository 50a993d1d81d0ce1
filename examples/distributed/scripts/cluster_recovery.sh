#!/usr/bin/env bash
# usage: cluster_recovery.sh monitor|check|recover [OPTION...]
#   monitor  Print each change of the cluster's health. Run `check` every CHECK_INTERVAL (30) seconds. Unless RECOVERY_ENABLED is
#            false, run `recover` when it fails, up to MAX_RECOVERY_ATTEMPTS (3) times for the same nodes.
#   check    Have each node commit and read. Exits with 4 if one cannot.
#   recover  Start the stopped nodes over ssh, and this host's services at most MAX_RECOVERY_ATTEMPTS times. Repair blobs.
# The variables come from the environment, or else from .env.
# shellcheck source-path=SCRIPTDIR disable=SC2031
source "$(dirname "$0")/lib.sh"

# setting NAME DEFAULT PATTERN: prints its value in lowercase.
setting() {
  local file value=${!1:-}
  for file in "$top"/{.env,cluster_param.sh}; do
    [[ -n $value || ! -e $file ]] || value=$(tr '\r' '\n' <"$file" | LC_ALL=C tr -d "\"' \t\357\273\277" |
      sed -nE "s/#.*//; s/[$][{]$1:?-(.*)[}]/\\1/; s/^(export)?$1=//p" | tail -n 1)
  done
  value=${value:-$2}
  [[ ${value,,} =~ ^($3)$ ]] || die "$1 is \"$value\"; use a value such as $2" 3
  echo "${value,,}"
}

start_nodes() (
  source "$scripts/rollout.sh"
  load_site "$state"
  for host in "${nodes[@]}"; do
    remote "$host" "systemctl is-active --quiet kraken-node || { echo Starting kraken-node on $host; systemctl start kraken-node; }" </dev/null >&2 ||
      echo "warning: cannot start the node on $host" >&2
  done
)

# keep_recovering [--host HOST]: attempts are counted per set of failed nodes, so a node that is lost for good blocks no other.
keep_recovering() {
  local -A tried=()
  local failed node code
  while kill -0 $$ 2>/dev/null; do
    load_site "$state"
    node=$(live_node) code=0
    failed=$("$KRAKEN" health ${node:+--host "$node"} "$@" 2>/dev/null | awk '$2 == "no" { print $1 }' | sort | xargs) || code=$?
    failed=${failed:-the cluster}
    if ((code == 0)); then
      ((${#tried[@]} == 0)) || echo "Recovered: every node commits and reads"
      tried=()
    elif flock --nonblock "$top" true; then # otherwise a deployment is stopping nodes on purpose
      tried[$failed]=$((${tried[$failed]:-0} + 1))
      if ((${tried[$failed]} <= attempts)); then
        echo "Recovery attempt ${tried[$failed]} of $attempts for $failed"
        MAX_RECOVERY_ATTEMPTS=1 bash "$0" recover --wait 0 "$@" || true
      elif ((${tried[$failed]} == attempts + 1)); then
        echo "Giving up on $failed after $attempts attempts; run 'kraken doctor' there"
      fi
    fi
    sleep "$interval" &>/dev/null
  done
}

case ${1:-} in
  monitor)
    interval=$(setting CHECK_INTERVAL 30 '[0-9.]*[1-9][0-9.]*')
    attempts=$(setting MAX_RECOVERY_ATTEMPTS 3 '0|[1-9][0-9]*')
    enabled=$(setting RECOVERY_ENABLED true 'true|yes|on|1|false|no|off|0')
    command=(status --watch "$interval")
    if [[ $enabled =~ ^(true|yes|on|1)$ && ! " $* " =~ \ (--help|-h)\  ]]; then
      target=
      [[ ! " $* " =~ \ --host[\ =]([^ ]+) ]] || target=${BASH_REMATCH[1]}
      keep_recovering ${target:+--host "$target"} >&2 &
      trap 'kill $! 2>/dev/null || true' EXIT
    fi
    ;;
  check) command=(health) ;;
  recover)
    attempts=$(setting MAX_RECOVERY_ATTEMPTS 3 '[1-9][0-9]*')
    command=(heal --attempts "$attempts")
    ;;
  *) usage 2 >&2 ;;
esac
[[ $1 != recover || " $* " =~ \ (--dry-run|--host|--help|-h) ]] || start_nodes
load_site "$state"
node=$(live_node)
run_kraken "${command[@]}" ${node:+--host "$node"} "${@:2}"
