#!/usr/bin/env bash
# usage: deploy_agent.sh [--dry-run] [HOST...]
# Installs or updates agents over ssh. Add them to AGENT_HOSTS so that later deployments upgrade them too.
# Without hosts, restarts this host's agent, or installs one from CLUSTER_LB_PROXY.
# Exit codes: 1 too many failed, 3 invalid settings, 4 registry unreachable, 8 some hosts were left out.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/rollout.sh"

if [ "${#arguments[@]}" -gt 0 ]; then
  prepare --agents "${arguments[@]}"
  [[ $scheme = http || -d $state/pki ]] || die "$state/pki is missing; run this where the cluster was deployed" 3
  [ -n "$dry_run" ] || publish
  roll agent "${agents[@]}"
  [ -n "$dry_run" ] || ((steps + left_out)) || echo "No agent needs a change"
  exit "$left_out"
elif [ ! -e /etc/kraken/agent.yaml ]; then
  "$scripts/install_agent.sh" "$@"
elif [ -n "$dry_run" ]; then
  echo "would restart kraken-agent"
else
  is_local=yes remote localhost "systemctl restart kraken-agent; kraken health --agent --wait 60"
fi
