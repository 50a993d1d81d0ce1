#!/usr/bin/env bash
# usage: cluster_status.sh [-o json]
# Shows the cluster's health. Exits with 4 if it is unreachable or has no quorum.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/../scripts/lib.sh"

load_site "$state"
node=$(live_node)
run_kraken status ${node:+--host "$node"} "$@"
