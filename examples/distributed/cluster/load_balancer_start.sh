#!/usr/bin/env bash
# usage: load_balancer_start.sh [--nginx]
# Every node serves the load-balanced ports itself, so there is nothing to start. For one address in front of them,
# --nginx writes deploy/nginx.conf. Set CLUSTER_LB_PROXY and deploy first, so that the certificates have its name.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/../scripts/lib.sh"

[[ $# = 0 || $* = --nginx ]] || usage 2 >&2
load_site "$state"
[ "${#registries[@]}" -gt 0 ] || die "no deployment is recorded in $state; deploy the nodes first"
echo "Registry: $scheme://${registries[0]}, or any other node"
echo "Tracker:  $scheme://${trackers[0]}, or any other node"
[ $# = 1 ] || exit 0
install -D -m 644 "$state/nginx.conf" "$top/deploy/nginx.conf"
echo "Wrote $top/deploy/nginx.conf. Use it as /etc/nginx/nginx.conf on a host that has libnginx-mod-stream and is not a node."
