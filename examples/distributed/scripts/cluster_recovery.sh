#!/usr/bin/env bash
# usage: cluster_recovery.sh monitor|check|recover [OPTION...]
#   monitor  Print each change of the cluster's health. Checks every CHECK_INTERVAL (30) seconds.
#   check    Have each node commit and read. Exits with 4 if one cannot.
#   recover  Start the stopped nodes over ssh, and this host's services at most MAX_RECOVERY_ATTEMPTS (3) times. Repair blobs.
# shellcheck source-path=SCRIPTDIR disable=SC2031
source "$(dirname "$0")/lib.sh"

start_nodes() (
  source "$scripts/rollout.sh"
  load_site "$state"
  for host in "${nodes[@]}"; do
    remote "$host" "systemctl is-active --quiet kraken-node || { echo Starting kraken-node on $host; systemctl start kraken-node; }" </dev/null >&2 ||
      echo "warning: cannot start the node on $host" >&2
  done
)

case ${1:-} in
  monitor) command=(status --watch "${CHECK_INTERVAL:-30}") ;;
  check) command=(health) ;;
  recover) command=(heal --attempts "${MAX_RECOVERY_ATTEMPTS:-3}") ;;
  *) usage 2 >&2 ;;
esac
[[ $1 != recover || " $* " =~ \ (--dry-run|--host|--help|-h) ]] || start_nodes
load_site "$state"
node=$(live_node)
run_kraken "${command[@]}" ${node:+--host "$node"} "${@:2}"
