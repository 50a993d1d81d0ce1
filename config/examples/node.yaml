# Node configuration for a three-node cluster. Use the same file on every host: each node finds its label by host name.
# `kraken config print --config node.yaml` shows every other setting with its default.
node:
  host: ${KRAKEN_HOST:-127.0.0.1} # on a host with several networks, the address to bind
  tags: stale_without_quorum      # without a quorum, serve tags from the local replica; `strict` returns 503

hashstate:                        # cluster membership; must match on all nodes
  kraken-origin-master01-sjc1:
    label: origin0
    weight: 30000
  kraken-origin-master02-sjc1:
    label: origin1
    weight: 30000
  kraken-origin-master03-sjc1:
    label: origin2
    weight: 30000

hashring:
  max_replica: 2                  # replicas of each blob

metadata:
  path: /var/lib/kraken/metadata  # a dedicated disk speeds up tag writes
blobs:
  path: /var/lib/kraken/blobs
  reserve: 20GB                   # reject uploads when free space drops below this

tls:
  server:
    disabled: true                # plain HTTP, for trusted networks only; see docs/guides/tls.md
