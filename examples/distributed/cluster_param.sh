# Cluster settings, as an alternative to .env. Any variable of .env.template may be set here. This file is parsed, not run.
# shellcheck shell=bash disable=SC2034

CLUSTER_NODE_1=""
CLUSTER_NODE_2=""
CLUSTER_NODE_3=""
