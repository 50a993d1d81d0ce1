# Prometheus alerts. Targets need the labels kraken_cluster and kraken_role; see docs/operations/monitoring.md.
groups:
  - name: kraken-page
    rules:
      # A single isolated node knows no leader either, while the others keep working.
      - alert: KrakenNoLeader
        expr: min by (kraken_cluster) (kraken_shards_without_leader) > 0 or count by (kraken_cluster) (kraken_shards_electing > 0) > 1
        for: 1m
        labels: {severity: page, code: no_leader}
        annotations:
          summary: Some shards have no leader and reject writes.
          description: Run `kraken status`, and start the stopped nodes.

      - alert: KrakenAllNodesDown
        expr: max by (kraken_cluster) (up{kraken_role="node"}) == 0
        for: 1m
        labels: {severity: page, code: down}
        annotations:
          summary: No node can be scraped.
          description: Run `kraken status`. If it works, check Prometheus's credentials.

      - alert: KrakenBlobsWithoutCopy
        expr: sum by (kraken_cluster) (kr_repair_blobs_without_copy) > 0
        for: 1m
        labels: {severity: page, code: no_copy}
        annotations:
          summary: "{{ $value }} blobs have no reachable copy."
          description: Start the stopped nodes, or run `kraken repair images`.

      - alert: KrakenDiskFull
        expr: kraken_disk_full{kraken_role="node"} == 1
        for: 1m
        labels: {severity: page, code: not_ready}
        annotations:
          summary: The {{ $labels.store }} disk of {{ $labels.instance }} is below its reserve.
          description: Run `kraken status` to see how much space to free.

      - alert: KrakenDiskCorruption
        expr: increase(kraken_integrity_failures_total{kraken_role="node", where=~"blob|metadata"}[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} read corrupt {{ $labels.where }} data from its disk."
          description: Run `kraken events` to see what was repaired, and check the disk.

      # The nodes have already waited for the failures to recur.
      - alert: KrakenRequestsFailing
        expr: max by (kraken_cluster, code) (kraken_problems{code=~"pulls_failing|pushes_failing"}) > 0
        labels: {severity: page}
        annotations:
          summary: Clients' requests keep failing ({{ $labels.code }}).
          description: Run `kraken status` for the commonest error.

      # Also covers agents that cannot report to a node.
      - alert: KrakenPullsFailing
        expr: |
          sum by (kraken_cluster) (rate(kraken_client_requests_total{operation="pull", result="failed"}[5m]))
            / sum by (kraken_cluster) (rate(kraken_client_requests_total{operation="pull", result!="client_error"}[5m])) > 0.01
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of pull requests fail."
          description: Run `kraken status`, then `kraken explain pull IMAGE`.

      - alert: KrakenCertificateExpiring
        expr: kraken_cert_not_after_timestamp_seconds{kraken_role="node"} - time() < 3 * 86400
        labels: {severity: page, code: certificate}
        annotations:
          summary: The {{ $labels.cert }} certificate of {{ $labels.instance }} has less than three days left.
          description: Run `kraken help certificate`.

      - alert: KrakenCriticalProblem
        expr: max by (kraken_cluster, code) (kraken_problems{severity="page", code!~"no_leader|no_copy|pulls_failing|pushes_failing"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The cluster reports {{ $labels.code }}.
          description: Run `kraken status` for the cause and the next command.

  - name: kraken-ticket
    rules:
      - alert: KrakenProblem
        expr: max by (kraken_cluster, code) (kraken_problems{severity="ticket", code!~"fenced|peers_failing|host_failing"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: The cluster reports {{ $labels.code }}.
          description: Run `kraken status` for the cause and the next command.

      - alert: KrakenAgentsFailing
        expr: max by (kraken_cluster, code) (kraken_problems{code=~"peers_failing|host_failing"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: Some agents fail pulls or reach no peer ({{ $labels.code }}).
          description: Run `kraken status` for the hosts and the error.

      - alert: KrakenNodeDown
        expr: up{kraken_role="node"} == 0
        for: 1m
        labels: {severity: ticket, code: down}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          description: Run `kraken doctor` on that node.

      - alert: KrakenNoFailureTolerance
        expr: |
          min by (kraken_cluster) (kraken_failure_tolerance) < 1
            and count by (kraken_cluster) (up{kraken_role="node"}) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: One more node failure would cause an outage.
          description: Run `kraken status`.

      - alert: KrakenReplicaFenced
        expr: kr_raft_fenced > 0
        labels: {severity: ticket, code: fenced}
        annotations:
          summary: "{{ $labels.instance }} has stopped serving a shard that diverged."
          description: Run `kraken help fenced`.

      # Three replicas each count the loss of a leader and its successor. Transfers are not elections.
      - alert: KrakenFrequentElections
        expr: |
          (
            sum by (kraken_cluster) (increase(kr_raft_leader_changes_total[15m])) / 6
            - sum by (kraken_cluster) (increase(kraken_raft_transfers_total[15m]))
          ) / (sum by (kraken_cluster) (kr_raft_leaders) > 0) >= 4
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The average shard had four or more elections in 15 minutes.
          description: Run `kraken events` and `kraken doctor`.

      - alert: KrakenSlowDisk
        expr: histogram_quantile(0.99, rate(kr_raft_log_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: ticket, code: slow_disk}
        annotations:
          summary: Log syncs on {{ $labels.instance }} take more than 0.5 s at p99.
          description: Run `kraken help slow_disk`.

      - alert: KrakenNodeLagging
        expr: kraken_lag_entries > 10000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is behind in applying the Raft log."
          description: Run `kraken top`.

      - alert: KrakenDiskLow
        expr: kraken_disk_free_bytes{kraken_role="node"} < 2 * kraken_disk_reserve_bytes
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The {{ $labels.store }} disk of {{ $labels.instance }} has less than twice its reserve free.
          description: Add space, or run `kraken gc run`.

      - alert: KrakenDiskFillingUp
        expr: predict_linear(kraken_disk_free_bytes{kraken_role="node"}[6h], 86400) < kraken_disk_reserve_bytes
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The {{ $labels.store }} disk of {{ $labels.instance }} will be full within a day.
          description: Add space, or preview retention with `kraken retention run --dry-run`.

      - alert: KrakenRepairStalled
        expr: |
          sum by (kraken_cluster) (kr_repair_copies_left) >= sum by (kraken_cluster) (kr_repair_copies_left offset 1h)
            and min_over_time(sum by (kraken_cluster) (kr_repair_copies_left)[1h:1m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: The number of missing blob copies has not fallen for an hour.
          description: Run `kraken repair --dry-run`.

      - alert: KrakenRebalancingSlow
        expr: min by (kraken_cluster) (kraken_ring_settled) == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Rebalancing has been unfinished for an hour.
          description: Run `kraken status`.

      - alert: KrakenWriteBackDelayed
        expr: max by (kraken_cluster) (kraken_task_oldest_age_seconds{kind=~"write_back.*"}) > 3600
        labels: {severity: ticket, code: backend}
        annotations:
          summary: A push has waited an hour for its backend.
          description: Run `kraken task ls` and `kraken backend check`.

      - alert: KrakenReplicationDelayed
        expr: max by (kraken_cluster, remote) (kraken_replication_lag_seconds) > 3600
        labels: {severity: ticket, code: remote}
        annotations:
          summary: The remote {{ $labels.remote }} is an hour behind.
          description: Run `kraken task ls`.

      # A timestamp of 0 means never, so a new schedule gets one period before these two fire.
      - alert: KrakenBackupOverdue
        expr: |
          time() - max by (kraken_cluster) (kraken_backup_last_success_timestamp_seconds) > 26 * 3600
            and (
              max by (kraken_cluster) (kraken_backup_last_success_timestamp_seconds) > 0
              or max by (kraken_cluster) (kraken_backup_scheduled offset 26h) == 1
            )
        for: 10m
        labels: {severity: ticket, code: backup}
        annotations:
          summary: No backup has succeeded for 26 hours.
          description: Run `kraken backup ls`, then `kraken backup create`.

      - alert: KrakenBackupUnverified
        expr: |
          time() - max by (kraken_cluster) (kraken_backup_last_verified_timestamp_seconds) > 8 * 86400
            and (
              max by (kraken_cluster) (kraken_backup_last_verified_timestamp_seconds) > 0
              or max by (kraken_cluster) (kraken_backup_scheduled offset 8d) == 1
            )
        for: 10m
        labels: {severity: ticket, code: backup}
        annotations:
          summary: No backup has been verified for eight days.
          description: Run `kraken backup verify`.

      - alert: KrakenTeamNearQuota
        expr: max by (kraken_cluster, team) (kraken_team_stored_bytes) / max by (kraken_cluster, team) (kraken_team_quota_bytes) > 0.9
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.team }} has used {{ $value | humanizePercentage }} of its quota."
          description: Run `kraken usage`.

      - alert: KrakenTokenExpiring
        expr: min by (kraken_cluster, token) (kraken_token_expiry_timestamp_seconds) - time() < 7 * 86400 > 0
        labels: {severity: ticket}
        annotations:
          summary: "The robot token {{ $labels.token }} is in use, and expires within a week."
          description: Run `kraken token rotate`.

      - alert: KrakenPullSecretChecksFailing
        expr: sum by (kraken_cluster) (rate(kraken_pull_secret_checks_total{result="failed"}[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: Pull secrets cannot be checked, so private images bypass the cluster.
          description: Run `kraken backend check`.

      - alert: KrakenRequestsQueueing
        expr: rate(kraken_http_queue_seconds_total{kraken_role="node"}[5m]) > 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "On average, {{ $value | humanize }} requests wait for their turn on {{ $labels.instance }}."
          description: Run `kraken top`, and add cores or nodes.

      - alert: KrakenAgentsMissing
        expr: sum by (kraken_cluster) (kraken_agents) <= 0.8 * (sum by (kraken_cluster) (kraken_agents offset 1d) > 0)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: At least a fifth fewer agents report than a day ago.
          description: Run `kraken doctor` on a missing host.

      - alert: KrakenAgentsDown
        expr: count by (kraken_cluster) (up{kraken_role="agent"} == 0)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} agents cannot be scraped."
          description: Run `kraken doctor` on those hosts.

      # Enrolled agents renew with 2.8 days left.
      - alert: KrakenAgentCertificatesExpiring
        expr: count by (kraken_cluster) (kraken_cert_not_after_timestamp_seconds{kraken_role="agent", cert="server"} - time() < 2 * 86400)
        labels: {severity: ticket, code: certificate}
        annotations:
          summary: "{{ $value }} agents have not renewed their certificate."
          description: Run `kraken doctor` on those hosts.
