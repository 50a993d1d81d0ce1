#!/usr/bin/env bash
# usage: kraken-pull.sh IMAGE [AGENT]
# Pulls IMAGE into Docker through the agent (default localhost:16000), under its plain name. With logins, run it as root or log in.
# Exits with 4 if the agent is unreachable, and with 5 if the image does not exist.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/../scripts/lib.sh"

[ $# -gt 0 ] || usage 2 >&2
run_kraken pull "${2:-localhost:16000}/$1" --load docker
