#!/usr/bin/env bash
# usage: NODE_ID=N [NODE_IP=ADDRESS] cluster_start_node.sh [--dry-run]
# Installs and starts one node on this host, without ssh. Start with node 1, then copy state/pki to the other nodes.
# To add a node, list it as CLUSTER_NODE_n everywhere, and run this on it and again on the others.
# shellcheck source-path=SCRIPTDIR/../scripts
source "$(dirname "$0")/../scripts/rollout.sh"

is_local=yes
# shellcheck disable=SC2119 # no options
prepare
[ "${#nodes[@]}" = 1 ] || die "set NODE_ID to this host's number in CLUSTER_NODE_n" 3
addresses=$(getent ahosts "${nodes[0]}" | cut -d ' ' -f 1) || die "cannot resolve ${nodes[0]}" 3
grep -qwF "$addresses" <<<"$(hostname -I) 127.0.0.1 127.0.1.1" || die "${nodes[0]} is not this host; run this there, or use deploy_cluster.sh" 3
roll node "${nodes[@]}"
[ -n "$dry_run" ] || { publish && run_kraken status --host "${nodes[0]}"; }
exit "$left_out"
