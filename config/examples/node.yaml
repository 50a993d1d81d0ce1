# Node configuration for a three-node cluster. Use the same file on every host: each node finds its label by host name.
# The nodes create their CA and certificates in /var/lib/kraken/tls, and require logins. The password of the user
# `admin` is in admin.password there, on origin0.
# `kraken config print --config node.yaml` shows every other setting with its default.
node:
  host: ${KRAKEN_HOST:-127.0.0.1} # on a host with several networks, the address to bind

cluster:
  # From `openssl rand -hex 24`, the same on all nodes. Put it into /etc/default/kraken, with mode 0600.
  token: ${CLUSTER_TOKEN}         # whoever has it is a node, so agents never get it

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
