#!/usr/bin/env bash
# usage: test_cluster.sh [REGISTRY [AGENT]]
# Pushes a test artifact, pulls it through an agent and deletes it. The defaults are the first node and the first agent.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/../scripts/lib.sh"

load_site "$state"
agent=${2:-${agent_registries[0]:-}}
run_kraken canary --push "${1:-${registries[0]:-localhost:5000}}" ${agent:+--pull "$agent"}
