agent:
  host: 0.0.0.0
  label: agent
  tags: stale_without_quorum
  trusted_networks: ["${GATEWAY}"] # the host's requests to the published port come from here
cluster:
  hosts: [node1, node2, node3]
store:
  reserve: ${CACHE_RESERVE:-20%}
tls:
  dir: /var/lib/kraken/tls
