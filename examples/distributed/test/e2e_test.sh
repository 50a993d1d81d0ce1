#!/usr/bin/env bash
# usage: e2e_test.sh [--failover [--yes]]
# Moves a tag through each node, and pulls it through each node and agent. --failover does so with the first node stopped.
# shellcheck source-path=SCRIPTDIR/../scripts
mode=$*
case $mode in '' | --failover | '--failover --yes') set -- ;; -*) ;; *) set -- --invalid ;; esac
source "$(dirname "$0")/../scripts/rollout.sh"

load_site "$state"
[ "${#registries[@]}" -gt 0 ] || die "no deployment is recorded in $state; use test_cluster.sh REGISTRY AGENT"
# Agents from /install are known only to the cluster.
for address in $("$KRAKEN" status --host "$(live_node)" -o json | sed -n '/^  "agents": \[$/,/^  \]/s/.*"address": "\(.*\)".*/\1/p'); do
  [[ $address != *:* ]] || address="[$address]"
  [[ " ${agent_registries[*]} " = *" $address:"* ]] || agent_registries+=("$address:$agent_port")
done
if [[ $mode = --failover* ]]; then
  [ "${#nodes[@]}" -ge 3 ] || die "a failover needs at least three nodes"
  run_kraken health --host "${nodes[0]}" >&2 || die "a node is already down"
  [[ $mode = *--yes ]] || { read -rp "Stop ${nodes[0]} during the test? [y/N] " answer && [[ $answer = y* ]]; } ||
    die "nothing was stopped; confirm, or pass --yes"
  trap 'remote "${nodes[0]}" "systemctl start kraken-node"; rm -rf "$work"' EXIT
  remote "${nodes[0]}" "systemctl stop kraken-node"
  registries=("${registries[@]:1}")
fi
run_kraken canary --push "${registries[@]}" --pull "${registries[@]}" "${agent_registries[@]}"
