# The image from `make images`, with its tag or digest. Required. Do not serve it only from this cluster.
image: ""
imagePullSecrets: []
clusterDomain: cluster.local
# The start of every resource's name, instead of the release's. It cannot change after the installation.
fullnameOverride: ""
# For every resource and pod. Selectors do not use them.
commonLabels: {}
# For the `condition` of a parent chart. This chart ignores it.
enabled: true

# Nodes and agents take their zone from this label of their worker, unless their `config` sets one. This lets their
# service accounts get Node objects. "" turns it off.
zoneLabel: topology.kubernetes.io/zone

# The nodes' HTTPS_PROXY, HTTP_PROXY and NO_PROXY. Services of this Kubernetes cluster are never proxied.
# If the URL has a password, set the variables through node.envFrom instead.
proxy:
  httpsProxy: ""
  httpProxy: ""
  noProxy: ""

# The nodes' account, for example for a cloud identity.
serviceAccount:
  create: false
  name: ""
  annotations: {}

node:
  # With false, only agents are installed. They need agent.joinSecret and agent.config.cluster.
  enabled: true
  # 1, or 3 and more.
  replicas: 3
  # With 1, the last node hands its data to the others, after which `replicas` can be lowered.
  draining: 0
  storage: 100Gi
  storageClass: ""
  # With `required`, each node needs a worker of its own. `preferred` is for a trial: nodes may share a worker, whose loss
  # can then take a quorum and all copies of a blob.
  antiAffinity: required
  # A pod that starts with an empty volume replaces its lost predecessor without `kraken repair replace`.
  replaceLostVolume: true
  resources:
    requests: {cpu: 200m, memory: 256Mi}
  nodeSelector: {}
  tolerations: []
  # Each entry defaults to these pods, maxSkew 1 and ScheduleAnyway.
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  # For the nodes, and the hooks and tests that need no worker's files. One that is set replaces the default.
  # The pods' default is runAsNonRoot, the runtime's seccomp profile, and fsGroup 10001 except on OpenShift.
  podSecurityContext: {}
  # The containers' default is a read-only root file system, no privilege escalation and no capabilities.
  securityContext: {}
  extraVolumes: []
  extraVolumeMounts: []
  # Sources of variables for ${NAME} in `config`, such as a Secret with a backend's credentials.
  envFrom: []
  # A Secret with the passwords and CAs of runtime.registries. Nodes get its keys as files in /etc/kraken/mirrors.
  mirrorFiles: ""
  # Merged over the generated node.yaml. access.rules are added to those for admin and the agents.
  config: {}

agent:
  # The cache and the agent's certificate, on each worker. It is kept at uninstallation.
  hostPath: /var/lib/kraken-agent
  cacheSize: 10GB
  # The part of the disk that the cache leaves free. The kubelet evicts pods below 15%.
  cacheReserve: 20%
  priorityClassName: system-node-critical
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - operator: Exists
  affinity: {}
  # By default a rolling update of 10% at a time. maxSurge cannot work, because agents use the host's ports.
  updateStrategy: {}
  podAnnotations: {}
  podLabels: {}
  # For the agents and the cleanup. One that is set replaces the default.
  # The pods' default is user and group 0, the runtime's seccomp profile, and on OpenShift the SELinux type spc_t.
  podSecurityContext: {}
  # The containers' default is that of the nodes.
  securityContext: {}
  extraVolumes: []
  extraVolumeMounts: []
  # Keep it above agent.drain and http.drain of `config` together.
  terminationGracePeriodSeconds: 90
  # Without nodes: a Secret with the cluster's AUTH_SECRET as `join.secret`, and any short name for it as `id`.
  joinSecret: ""
  # Merged over the generated agent.yaml.
  config: {}

# Teams, webhooks, mirrors and more, which a job applies after each installation and upgrade. See docs/guides/policy.md.
policy:
  # Each is a document, or its text. To remove one, leave only its `name` here for one upgrade.
  documents: []
  # Sources of variables for ${NAME} in them, such as a Secret with the tokens' secrets.
  envFrom: []
  # Take over the entries that commands or `node.config` have set.
  takeOver: false

# Lets pods download models from their worker's agent. See docs/guides/models.md.
podAccess:
  # Clients in these networks need no credentials. They may pull all that the agent may, and use its API.
  trustedNetworks: []
  # These present their token over TLS, for example [{namespace: ml, name: vllm, repositories: ["hf/**"]}].
  serviceAccounts: []
  # The `iss` of such tokens, if it is not https://kubernetes.default.svc.<clusterDomain>.
  issuer: ""

runtime:
  # containerd, crio, k3s, rke2, or none to leave the workers' files alone.
  name: containerd
  # Registries that the nodes cache and the workers pull through the agent, such as [docker.io, ghcr.io, quay.io].
  # An entry may be a map, as in the nodes' registry.mirrors. With "*", workers try the agent for all others too.
  registries: []
  # Also serve their private images, to pods whose own pull secret the registry accepts.
  pullSecrets: false
  # The key of a taint that new workers start with. It is removed when the worker's mirror is ready.
  startupTaint: ""
  # Restart containerd, k3s or RKE2 when a change needs it. The agents' pods then share the host's process IDs.
  restart: false
  # stargz or soci, if containerd uses that snapshotter. Its settings then name the agent too.
  snapshotter: ""
  # Lets `kraken preheat start --unpack` put images into the runtime. This adds a container with the runtime's socket,
  # which means root on the worker. The agent's container does not get it.
  unpack: false
  # The runtime's socket, and the directory with its images, if they are not where `name` has them by default.
  socket: ""
  dataDirectory: ""
  # Restore the workers' files at uninstallation. Set it to false if you apply the output of `helm template`.
  cleanup: true

service:
  type: ClusterIP
  # For example PreferDualStack.
  ipFamilyPolicy: ""
  port: 5000
  # 0 lets Kubernetes choose.
  nodePort: 0
  annotations: {}
  # Further names and addresses of the registry, for the nodes' certificates and the workers' mirrors.
  hosts: []

# The controller must use HTTPS to the nodes and allow large bodies. The annotations for ingress-nginx are included.
ingress:
  enabled: false
  host: ""
  className: ""
  tlsSecret: ""
  # The controller's addresses or networks. Nodes then throttle wrong passwords by the client's address.
  trustedProxies: []
  annotations: {}

# Admits pods with a system priority class on GKE.
resourceQuota:
  enabled: true

# Limits the Raft port to the nodes.
networkPolicy:
  enabled: false

# For the Prometheus Operator. See docs/operations/monitoring.md.
serviceMonitor:
  enabled: false
  labels: {}
  # A Secret with the `username` and `password` of any Kraken user.
  credentialsSecret: ""
  # Also scrape the agents, with a PodMonitor.
  agents: true
  # Install the alerts as a PrometheusRule. One copy covers all releases.
  alerts: true
