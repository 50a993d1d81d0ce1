# Agent configuration. The container runtime on this host pulls from localhost:16000.
# For the first start, put KRAKEN_TOKEN, from `kraken cert token --agents` on a node, into /etc/default/kraken.
# Peers connect to the local address that routes to the cluster.
agent:
  host: ${KRAKEN_HOST:-127.0.0.1} # on a host with several networks, the address that peers use

cluster:
  hosts: [kraken-origin-master01-sjc1, kraken-origin-master02-sjc1, kraken-origin-master03-sjc1]

store:
  path: /var/lib/kraken/agent
  reserve: 20%                    # the kubelet evicts pods when less than 15% of the disk is free

tls:
  dir: /var/lib/kraken/agent/tls  # the agent enrolls into it, and renews its certificate
