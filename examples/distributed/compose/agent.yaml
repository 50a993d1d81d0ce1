agent:
  host: 0.0.0.0
  label: agent
cluster:
  hosts: [node1, node2, node3]
store:
  reserve: ${CACHE_RESERVE:-20%}
tls:
  dir: /var/lib/kraken/tls
