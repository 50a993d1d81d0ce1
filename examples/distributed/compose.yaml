# Three nodes, a load balancer and an agent on one machine, with TLS and authentication. See docs/start/try.md.
name: kraken

x-kraken: &kraken
  image: ${KRAKEN_IMAGE:-kraken:local}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Only these containers see the CA's key. Each `up` renews the certificates that expire within 30 days.
x-certificate: &certificate
  <<: *kraken
  network_mode: none
  healthcheck: {disable: true}
  entrypoint: [kraken, cert, ensure, --dir=/ca/pki, --out=/var/lib/kraken/tls]
  depends_on: {setup: &completed {condition: service_completed_successfully}}

x-daemon: &daemon
  <<: *kraken
  restart: unless-stopped
  stop_grace_period: 2m
  healthcheck: {test: [CMD, kraken, health, --local], interval: 5s, start_period: 2m}

x-node: &node
  <<: *daemon
  configs: [{source: node, target: /etc/kraken/node.yaml}]

services:
  setup:
    <<: *kraken
    container_name: kraken-setup
    network_mode: none
    healthcheck: {disable: true}
    command: cert init --dir=/var/lib/kraken/pki
    volumes: ["ca:/var/lib/kraken"]

  node1-certificate:
    <<: *certificate
    command: node --label=origin0 --host=node1 --host=localhost --host=127.0.0.1
    volumes: ["ca:/ca:ro", "node1:/var/lib/kraken"]
  node1:
    <<: *node
    container_name: kraken-cluster-node-1
    hostname: node1
    volumes: ["node1:/var/lib/kraken"]
    networks: {default: {ipv4_address: "${KRAKEN_SUBNET:-172.29.0}.11"}}
    depends_on: {node1-certificate: *completed}

  node2-certificate:
    <<: *certificate
    command: node --label=origin1 --host=node2 --host=localhost --host=127.0.0.1
    volumes: ["ca:/ca:ro", "node2:/var/lib/kraken"]
  node2:
    <<: *node
    container_name: kraken-cluster-node-2
    hostname: node2
    volumes: ["node2:/var/lib/kraken"]
    networks: {default: {ipv4_address: "${KRAKEN_SUBNET:-172.29.0}.12"}}
    depends_on: {node2-certificate: *completed}

  node3-certificate:
    <<: *certificate
    command: node --label=origin2 --host=node3 --host=localhost --host=127.0.0.1
    volumes: ["ca:/ca:ro", "node3:/var/lib/kraken"]
  node3:
    <<: *node
    container_name: kraken-cluster-node-3
    hostname: node3
    volumes: ["node3:/var/lib/kraken"]
    networks: {default: {ipv4_address: "${KRAKEN_SUBNET:-172.29.0}.13"}}
    depends_on: {node3-certificate: *completed}

  agent-certificate:
    <<: *certificate
    command: agent --label=agent --host=agent --host=localhost --host=127.0.0.1
    volumes: ["ca:/ca:ro", "agent:/var/lib/kraken"]
  agent:
    <<: *daemon
    container_name: kraken-agent
    command: agent --config=/etc/kraken/agent.yaml
    environment: {CACHE_RESERVE: "${CACHE_RESERVE:-20%}"}
    configs: [{source: agent, target: /etc/kraken/agent.yaml}]
    volumes: ["agent:/var/lib/kraken"]
    ports: ["127.0.0.1:16000:16000"]
    depends_on: {agent-certificate: *completed}

  load-balancer:
    image: ${NGINX_IMAGE:-nginx:stable}
    container_name: kraken-load-balancer
    restart: unless-stopped
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    ports: ["127.0.0.1:5000:5000", "127.0.0.1:5003:5003"]
    extra_hosts: # so that nginx also starts while a node is stopped
      node1: ${KRAKEN_SUBNET:-172.29.0}.11
      node2: ${KRAKEN_SUBNET:-172.29.0}.12
      node3: ${KRAKEN_SUBNET:-172.29.0}.13

  prometheus-certificate:
    <<: *certificate
    profiles: [monitoring]
    command: client --label=prometheus
    volumes: ["ca:/ca:ro", "prometheus:/var/lib/kraken"]
  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus}
    container_name: kraken-prometheus
    profiles: [monitoring]
    restart: unless-stopped
    user: "10001"
    command: --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/data/tsdb
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
      - {source: alerts, target: /etc/prometheus/alerts.yml}
    volumes: ["prometheus:/data"]
    ports: ["127.0.0.1:9090:9090"]
    depends_on: {prometheus-certificate: *completed}

configs:
  node: {file: compose/node.yaml}
  agent: {file: compose/agent.yaml}
  nginx: {file: compose/nginx.conf}
  prometheus: {file: compose/prometheus.yml}
  alerts: {file: compose/alerts.yml}

networks:
  default:
    ipam:
      config:
        - subnet: ${KRAKEN_SUBNET:-172.29.0}.0/24
          gateway: ${KRAKEN_SUBNET:-172.29.0}.1
          ip_range: ${KRAKEN_SUBNET:-172.29.0}.128/25

volumes: {ca: {}, node1: {}, node2: {}, node3: {}, agent: {}, prometheus: {}}
