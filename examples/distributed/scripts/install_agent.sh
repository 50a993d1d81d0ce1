#!/usr/bin/env bash
# usage: install_agent.sh [--dry-run | --uninstall | --no-runtime] NODE[:5000] [VM_IP [VM_ID]]
# Makes this host an agent by running the cluster's /install script. Set KRAKEN_TOKEN to a join token, which identifies the
# cluster, or KRAKEN_CA to the cluster's ca.crt. Only without either, and without AUTH_SECRET, does it use plain HTTP.
# Exits with 3 if the cluster cannot be verified, and with 4 if it is unreachable.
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
options=() arguments=() needs_tls=${AUTH_SECRET:+yes}
for argument in "$@"; do
  case $argument in -*) options+=("$argument") ;; *) arguments+=("$argument") ;; esac
done
node=${arguments[0]:-${CLUSTER_LB_PROXY:-}}
[ -n "$node" ] || usage 2 >&2
known_cas=("$state/pki/ca.crt" /var/lib/kraken/agent/tls/ca.crt)
case $node in https://*) needs_tls=yes ;; http://*) known_cas=() ;; esac
node=${node#*://}
[[ $node != *:*:* || $node = \[* ]] || node="[$node]" # an IPv6 address
[[ $node =~ :[0-9]+$ ]] || node+=:5000
export VM_IP=${arguments[1]:-${VM_IP:-}} VM_ID=${arguments[2]:-${VM_ID:-}}

fetch() { curl -fsS --connect-timeout 10 --max-time 60 "$@"; }

# Prints the node's CA if the token has its hash, and nothing but the bytes that were hashed.
ca_of_token() {
  local answer encoded
  answer=$(fetch --insecure "https://$node/join") || die "cannot fetch the CA from $node" 4
  encoded=$(sed -nE 's|.*"authority":"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\\]*).*|\1|p' <<<"$answer" | sed 's/\\n//g')
  [[ $KRAKEN_TOKEN = "K1.$(base64 -d <<<"$encoded" | sha256sum | cut -c -64)."* ]] || die "the join token does not match the CA of $node" 3
  printf '%s\n' '-----BEGIN CERTIFICATE-----' "$(base64 -d <<<"$encoded" | base64 -w 64)" '-----END CERTIFICATE-----'
}

ca=${KRAKEN_CA:-}
if [[ -z $ca && -n ${KRAKEN_TOKEN:-} ]]; then
  ca=$(mktemp)
  trap 'rm -f "$ca"' EXIT
  ca_of_token >"$ca"
fi
for known in "${known_cas[@]}"; do [[ -n $ca || ! -r $known ]] || ca=$known; done
[[ -n $ca || -z $needs_tls ]] || die "cannot verify $node; set KRAKEN_CA to the cluster's ca.crt, or KRAKEN_TOKEN to a join token" 3

from=("http://$node/install")
[ -z "$ca" ] || from=(--cacert "$ca" --connect-to "::$node" https://kraken/install)
echo "+ curl -fsS ${from[*]} | bash" >&2
script=$(fetch "${from[@]}") || die "cannot fetch the install script from $node; a cluster with TLS needs KRAKEN_TOKEN or its own KRAKEN_CA" 4
bash -s -- "${options[@]}" <<<"$script"
