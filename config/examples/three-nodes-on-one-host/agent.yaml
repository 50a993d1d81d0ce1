# Agents for the three local nodes, each on its own loopback address:
#   KRAKEN_DATA=/tmp/kraken/agent1 kraken agent --config agent.yaml --host 127.0.0.11
# To enroll with nodes that have TLS, give each its own agent.label and tls.dir, and set KRAKEN_TOKEN.
cluster:
  hosts: [127.0.0.1, 127.0.0.2, 127.0.0.3]

store:
  path: ${KRAKEN_DATA}
  reserve: 20%
