# Sourced by the other scripts: finds kraken, and the site that the last deployment recorded in state/.
# shellcheck shell=bash disable=SC2034
set -euo pipefail

scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=${KRAKEN_SITE:-$(dirname "$scripts")}
state=$top/state
nodes=() agents=() registries=() trackers=() agent_registries=() scheme=https package_tag='' ssh_user='' ssh_options='' agent_port=16000

die() { echo "error: $1" >&2 && exit "${2:-1}"; }
usage() { sed -n '2,/^[^#]/{/shellcheck/d;s/^# //p}' "$0" && exit "$1"; }
case ${1:-} in -h | --help) usage 0 ;; esac

KRAKEN=${KRAKEN:-$(command -v "$scripts/../../../build/release/tools/kraken" || echo kraken)}
# Prints the command line, then runs it.
run_kraken() {
  command -v "$KRAKEN" >/dev/null || die "kraken is not installed; run 'make images', or set KRAKEN to the binary"
  echo "+ kraken $*" >&2
  "$KRAKEN" "$@"
}

# load_site DIRECTORY: sets the variables above, and acts as the administrator unless KRAKEN_CERT is set.
load_site() {
  # shellcheck source=/dev/null
  [ ! -e "$1/site.sh" ] || source "$1/site.sh"
  [[ $scheme = http || -n ${KRAKEN_CERT:-} || ! -d $1/pki/admin ]] || export KRAKEN_CA=$1/pki/ca.crt KRAKEN_CERT=$1/pki/admin
}

# Prints the first node that is up, or nothing to let kraken choose.
live_node() {
  local node
  for node in "${nodes[@]}"; do
    if "$KRAKEN" rollout status --host "$node" &>/dev/null; then break; fi
  done
  echo "${node:-}"
}
