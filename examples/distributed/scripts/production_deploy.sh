#!/usr/bin/env bash
# usage: production_deploy.sh [--dry-run] [NODE...]
# Brings the hosts in .env to the state that it describes: installs, upgrades, rolls back, adds or replaces a node, and
# renews certificates. It is safe to interrupt and to repeat.
# Exit codes: 1 stopped at a host, 3 invalid settings, 4 registry unreachable, 8 some hosts were left out or cannot back up.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/rollout.sh"

NODE_ID='' prepare ${arguments:+--nodes "${arguments[@]}"}
roll node "${nodes[@]}"
for i in "${!nodes[@]}"; do is_reachable "${nodes[i]}" || unset 'nodes[i]' 'registries[i]'; done
nodes=("${nodes[@]}") registries=("${registries[@]}")
[ -n "$dry_run" ] || publish
[ "${#agents[@]}" = 0 ] || roll agent "${agents[@]}"
[ -z "$dry_run" ] || exit "$left_out"

run_kraken canary --push "${registries[0]}" --pull "${registries[@]}"
remote "${nodes[0]}" "kraken status" </dev/null || ((left_out))
echo "
Registry:     $scheme://${registries[0]}, or any other node
Add an agent: $scripts/deploy_agent.sh HOST"
[ "$scheme" = http ] || echo "Credentials:  $state/pki has ca.crt and admin.password (user admin). Back it up, and keep it secret."
exit "$left_out"
