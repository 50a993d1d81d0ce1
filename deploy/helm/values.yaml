# The image from `make images`, with its tag or digest. Required. Do not serve it only from this cluster.
image: ""
imagePullSecrets: []
clusterDomain: cluster.local

node:
  # 1, or 3 and more.
  replicas: 3
  storage: 100Gi
  storageClass: ""
  # Use `required` in production. `preferred` lets nodes share a worker, which is then a single point of failure.
  antiAffinity: preferred
  # A pod that starts with an empty volume replaces its lost predecessor without `kraken repair replace`.
  replaceLostVolume: true
  resources:
    requests: {cpu: 200m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  # Sources of variables for ${NAME} in `config`, such as a Secret with a backend's credentials.
  envFrom: []
  # Merged over the generated node.yaml. access.rules are added to those for admin and the agents.
  config: {}

agent:
  # The cache and the agent's certificate, on each worker. It is kept at uninstallation.
  hostPath: /var/lib/kraken-agent
  cacheSize: 10GB
  priorityClassName: system-node-critical
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - operator: Exists
  # Merged over the generated agent.yaml.
  config: {}

runtime:
  # containerd, crio, k3s, rke2, or none to leave the workers' files alone.
  name: containerd
  # Registries to pull through the agent, besides this one.
  registries: []

service:
  type: ClusterIP
  annotations: {}
  # Further names and addresses of the registry, for the nodes' certificates.
  hosts: []

# Limits the Raft port to the nodes.
networkPolicy:
  enabled: false

# For the Prometheus Operator. See docs/operations/prometheus.md.
serviceMonitor:
  enabled: false
  labels: {}
  # A Secret with the `username` and `password` of any Kraken user.
  credentialsSecret: ""
  # Also scrape the agents, with a PodMonitor.
  agents: true
  # Install the alerts as a PrometheusRule. One copy covers all releases.
  alerts: true
