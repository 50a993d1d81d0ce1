#!/usr/bin/env bash
# usage: deploy_cluster.sh [--dry-run] NODE...
# Runs production_deploy.sh with these nodes. If there is no .env, it then writes one that lists them.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/lib.sh"

code=0
"$scripts/production_deploy.sh" "$@" || code=$?
if [[ $code = [08] && $# -gt 0 && " $* " != *" --dry-run "* && ! -e $top/.env ]]; then
  for ((i = 1; i <= $#; i++)); do echo "CLUSTER_NODE_$i=${!i}"; done >"$top/.env"
  load_site "$state"
  [ "$scheme" = https ] || echo ENABLE_TLS=false >>"$top/.env"
  echo "Wrote $top/.env"
fi
exit "$code"
