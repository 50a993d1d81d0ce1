node:
  host: 0.0.0.0
hashstate:
  node1: {label: origin0}
  node2: {label: origin1}
  node3: {label: origin2}
hashring:
  max_replica: 2
tls:
  dir: /var/lib/kraken/tls
access:
  htpasswd: /var/lib/kraken/tls/users
  rules:
    - {repositories: ["**"], to: ["user:admin"], may: [overwrite, delete, admin]}
    - {repositories: ["**"], to: ["group:agents"], may: [pull]}
