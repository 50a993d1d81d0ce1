#!/usr/bin/env bash
# usage: performance_monitor.sh watch|monitor|optimize [OPTION...]
#   watch     Show the nodes' rates continuously.
#   monitor   Show them once.
#   optimize  Show this host's kernel settings, and adjust them after confirmation. Needs root.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/lib.sh"

case ${1:-} in
  watch) command=(top) ;;
  monitor) command=(top --once) ;;
  optimize) run_kraken tune apply "${@:2}"; exit ;;
  *) usage 2 >&2 ;;
esac
load_site "$state"
node=$(live_node)
run_kraken "${command[@]}" ${node:+--host "$node"} "${@:2}"
