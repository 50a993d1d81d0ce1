# Three nodes on one machine, each on its own loopback address with the default ports:
#   KRAKEN_DATA=/tmp/kraken/1 kraken node --config node.yaml --host 127.0.0.1
#   KRAKEN_DATA=/tmp/kraken/2 kraken node --config node.yaml --host 127.0.0.2
#   KRAKEN_DATA=/tmp/kraken/3 kraken node --config node.yaml --host 127.0.0.3
hashstate:
  127.0.0.1: {label: origin0, weight: 100}
  127.0.0.2: {label: origin1, weight: 100}
  127.0.0.3: {label: origin2, weight: 100}

metadata:
  path: ${KRAKEN_DATA}/metadata
blobs:
  path: ${KRAKEN_DATA}/blobs
