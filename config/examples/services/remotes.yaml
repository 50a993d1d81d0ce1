# Replication targets, for node.yaml. See docs/guides/replication.md.
# The path in `address` is put before each repository name: team/app becomes ghcr.io/acme/team/app.
remotes:
  ghcr:
    address: ghcr.io/acme
    type: registry
    match: [^team/]
    security: {basic: {username: acme-bot, password_file: /etc/kraken/ghcr-token}}
  quay:
    address: quay.io/acme
    type: registry
    match: [^team/]
    security: {basic: {username: acme+robot, password_file: /etc/kraken/quay-token}}
  hub:
    address: docker.io
    type: registry
    match: [^acme/]
    security: {basic: {username: acme, password_file: /etc/kraken/hub-token}}
  # Kraken does not create ECR repositories
  ecr: {address: 123456789012.dkr.ecr.eu-west-1.amazonaws.com, type: registry, match: [^team/], security: {credsStore: ecr-login}}
  gar: {address: europe-docker.pkg.dev/acme/images, type: registry, match: [^team/], security: {credsStore: gcr}}
  acr: {address: acme.azurecr.io, type: registry, match: [^team/], security: {credsStore: acr-env}}
