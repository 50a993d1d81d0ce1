#!/usr/bin/env bash
# usage: cluster_recovery.sh monitor|check|recover [OPTION...]
#   monitor  Print each change of the cluster's health. Checks every CHECK_INTERVAL (30) seconds.
#   check    Have each node commit and read. Exits with 4 if one cannot.
#   recover  Start this host's stopped services, at most MAX_RECOVERY_ATTEMPTS (3) times, and repair blobs.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/lib.sh"

case ${1:-} in
  monitor) command=(status --watch "${CHECK_INTERVAL:-30}") ;;
  check) command=(health) ;;
  recover) command=(heal --attempts "${MAX_RECOVERY_ATTEMPTS:-3}") ;;
  *) usage 2 >&2 ;;
esac
load_site "$state"
node=$(live_node)
run_kraken "${command[@]}" ${node:+--host "$node"} "${@:2}"
