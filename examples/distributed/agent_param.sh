# Agent settings, as an alternative to .env. scripts/install_agent.sh also reads this file on the agent's own host.
# shellcheck shell=bash disable=SC2034

# A node or load balancer, such as 10.0.1.100:5000.
CLUSTER_LB_PROXY=""
# This host's address and name. Both are detected by default.
VM_IP=""
VM_ID=""
# For example 10GB.
CACHE_SIZE=""
