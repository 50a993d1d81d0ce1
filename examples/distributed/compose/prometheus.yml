rule_files: [alerts.yml]
scrape_configs:
  - job_name: kraken
    scrape_interval: 15s
    scheme: https
    tls_config: {ca_file: /data/tls/ca.crt, cert_file: /data/tls/client.cert, key_file: /data/tls/client.key}
    static_configs:
      - targets: ["node1:14002", "node2:14002", "node3:14002"]
        labels: {kraken_cluster: kraken, kraken_role: node}
      - targets: ["agent:16002"]
        labels: {kraken_cluster: kraken, kraken_role: agent}
