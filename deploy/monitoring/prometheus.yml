# Scrapes a cluster with TLS and authentication. Paths are relative to this file. See docs/operations/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: kraken-node
    scheme: https
    tls_config: {ca_file: kraken/ca.crt, cert_file: kraken/client.cert, key_file: kraken/client.key}
    file_sd_configs:
      - files: [kraken/nodes.yml]
    relabel_configs:
      - {target_label: kraken_cluster, replacement: kraken}
      - {target_label: kraken_role, replacement: node}

  - job_name: kraken-agent
    scheme: https
    tls_config:
      ca_file: kraken/ca.crt
      cert_file: kraken/client.cert
      key_file: kraken/client.key
      server_name: kraken-agent # of all enrolled agents; remove it if you use `kraken cert issue agent`
    file_sd_configs:
      - files: [kraken/agents.yml]
    relabel_configs:
      - {target_label: kraken_cluster, replacement: kraken}
      - {target_label: kraken_role, replacement: agent}
