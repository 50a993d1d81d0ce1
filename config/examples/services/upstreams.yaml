# Upstream registries, for node.yaml. See docs/guides/pull-through-cache.md.
registry:
  mirrors:
    - ghcr.io
    - {host: docker.io, username: acme, password: "ACCESS-TOKEN"}
    - {host: 123456789012.dkr.ecr.eu-west-1.amazonaws.com, credential_helper: ecr-login}
    - {host: europe-docker.pkg.dev, credential_helper: gcr, namespace: ^acme/images/}
    - {host: acme.azurecr.io, credential_helper: acr-env}
    # A remote repository of Artifactory, and a proxy project of Harbor
    - {host: quay.io, url: "https://artifacts.example.com/artifactory/api/docker/quay"}
    - {host: registry.k8s.io, url: "https://harbor.example.com/v2/k8s-proxy"}
    # A caching registry fetches a whole layer before it responds
    - {host: "nexus.internal:8443", timeout: 10m}
