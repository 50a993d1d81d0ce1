#!/usr/bin/env bash
# usage: install_agent.sh [--dry-run | --uninstall | --no-runtime] NODE[:5000] [VM_IP [VM_ID]]
# Makes this host an agent by running the cluster's /install script. Set KRAKEN_TOKEN to a join token, and KRAKEN_CA to
# the cluster's ca.crt to fetch the script over HTTPS. Exits with 4 if the cluster is unreachable.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/lib.sh"

if [ -e "$top/agent_param.sh" ]; then # kraken is not installed yet, so Bash reads it; the environment wins
  environment=$(export -p)
  set -a
  # shellcheck source=/dev/null
  source <(sed $'s/\r$//; 1s/^\xef\xbb\xbf//' "$top/agent_param.sh")
  set +a
  eval "$environment"
fi
options=() arguments=()
for argument in "$@"; do
  case $argument in -*) options+=("$argument") ;; *) arguments+=("$argument") ;; esac
done
node=${arguments[0]:-${CLUSTER_LB_PROXY:-}}
[ -n "$node" ] || usage 2 >&2
node=${node#*://}
[[ $node != *:*:* || $node = \[* ]] || node="[$node]" # an IPv6 address
[[ $node =~ :[0-9]+$ ]] || node+=:5000
export VM_IP=${arguments[1]:-${VM_IP:-}} VM_ID=${arguments[2]:-${VM_ID:-}}

from=("http://$node/install")
[ -z "${KRAKEN_CA:-}" ] || from=(--cacert "$KRAKEN_CA" --connect-to "::$node" https://kraken/install)
echo "+ curl -fsS ${from[*]} | bash" >&2
script=$(curl -fsS --connect-timeout 10 --max-time 60 "${from[@]}") || die "cannot fetch the install script from $node" 4
bash -s -- "${options[@]}" <<<"$script"
