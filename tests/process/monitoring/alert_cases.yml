# For each alert: series in promtool's notation, times at which it must be quiet, and one at which it fires once.
# Series are of a node unless they say otherwise. Samples are a minute apart unless `interval` is set.
KrakenNoLeader:
  series:
    kraken_shards_without_leader{instance="isolated"}: 128x20
    kraken_shards_without_leader{instance="b"}: 0x4 3 0 128x10
  quiet: [5m]
  fires: 8m
KrakenNoLeader with a node that has no replica:
  series:
    kraken_shards_without_leader{instance="d"}: 0x20
    kraken_shards_electing{instance="a"}: 1x20
    kraken_shards_electing{instance="b"}: 0x5 1x10
  quiet: [5m]
  fires: 8m
KrakenAllNodesDown:
  series:
    up{instance="a"}: 0x20
    up{instance="b"}: 1x5 0x10
    up{kraken_role="agent"}: 1x20
    up{kraken_cluster="other"}: 1x20
  quiet: [6m]
  fires: 7m
KrakenBlobsWithoutCopy:
  series: {kr_repair_blobs_without_copy: 0x5 2x5}
  quiet: [6m]
  fires: 7m
KrakenDiskFull:
  series:
    kraken_disk_full: 0x5 1x5
    kraken_disk_full{kraken_role="agent"}: 1x10
  quiet: [6m]
  fires: 7m
KrakenDiskCorruption:
  series:
    kraken_integrity_failures_total{where="blob"}: 3x5 4x5
    kraken_integrity_failures_total{where="piece"}: 0+1x10
  quiet: [5m]
  fires: 6m
KrakenRequestsFailing:
  series:
    kraken_problems{severity="page", code="pulls_failing"}: 0x5 1x5
    kraken_problems{severity="ticket", code="down"}: 1x10
  quiet: [5m]
  fires: 6m
KrakenAgentsFailing:
  series:
    kraken_problems{severity="ticket", code="peers_failing"}: 0x5 1x5
    kraken_problems{severity="ticket", code="down"}: 1x10
  quiet: [5m]
  fires: 6m
KrakenPullsFailing:
  series:
    kraken_client_requests_total{kraken_role="agent", operation="pull", result="ok"}: 0+1000x40
    kraken_client_requests_total{kraken_role="agent", operation="pull", result="failed"}: 0+9x20 192+12x20
  quiet: [20m]
  fires: 32m
KrakenCertificateExpiring:
  series:
    kraken_cert_not_after_timestamp_seconds: 259500x10 # three days and five minutes
    kraken_cert_not_after_timestamp_seconds{kraken_role="agent"}: 250000x10
  quiet: [5m]
  fires: 6m
KrakenCriticalProblem:
  series:
    kraken_problems{severity="page", code="audit_log", instance="a"}: 0x5 1x5
    kraken_problems{severity="page", code="audit_log", instance="b"}: 0x5 1x5
    kraken_problems{severity="ticket", code="down"}: 1x10
  quiet: [6m]
  fires: 7m
KrakenProblem:
  series:
    kraken_problems{severity="ticket", code="backend"}: 1x15
    kraken_problems{severity="ticket", code="remote"}: 0x15
  quiet: [9m]
  fires: 10m
KrakenNodeDown:
  series:
    up: 1x5 0x5
    up{kraken_role=""}: 0x10
  quiet: [6m]
  fires: 7m
KrakenNoFailureTolerance:
  series:
    kraken_failure_tolerance: 1x4 0x15
    up{instance="a"}: 1x20
    up{instance="b"}: 1x4 0x15
    kraken_failure_tolerance{kraken_cluster="single"}: 0x20
    up{kraken_cluster="single"}: 1x20
  quiet: [14m]
  fires: 15m
KrakenReplicaFenced:
  series: {kr_raft_fenced: 0x5 1}
  quiet: [5m]
  fires: 6m
KrakenFrequentElections:
  series:
    kr_raft_leaders: 129x40
    kr_raft_leader_changes_total: 0+240x40
    kraken_raft_transfers_total: 0+40x20 800x20
  quiet: [30m]
  fires: 37m
KrakenSlowDisk:
  series:
    kr_raft_log_sync_seconds_bucket{le="0.5"}: 0+995x20 20880+980x20
    kr_raft_log_sync_seconds_bucket{le="1"}: 0+1000x40
    kr_raft_log_sync_seconds_bucket{le="+Inf"}: 0+1000x40
  quiet: [29m]
  fires: 36m
KrakenNodeLagging:
  series: {kraken_lag_entries: 0+1000x30}
  quiet: [20m]
  fires: 21m
KrakenDiskLow:
  series: {kraken_disk_free_bytes: 210-1x20, kraken_disk_reserve_bytes: 100x20}
  quiet: [15m]
  fires: 16m
KrakenDiskFillingUp:
  interval: 5m
  series: {kraken_disk_free_bytes: 412-1x60, kraken_disk_reserve_bytes: 100x60} # full after 26 hours
  quiet: [2h50m]
  fires: 3h10m
KrakenRepairStalled:
  series: {kr_repair_copies_left: 0x70 100-1x70 30x70}
  quiet: [2h, 3h]
  fires: 3h25m
KrakenRebalancingSlow:
  series: {kraken_ring_settled: 1x4 0x70}
  quiet: [64m]
  fires: 65m
KrakenWriteBackDelayed:
  series:
    kraken_task_oldest_age_seconds{kind="write_back_blob"}: 0+60x70
    kraken_task_oldest_age_seconds{kind="purge"}: 9000x70
  quiet: [60m]
  fires: 61m
KrakenReplicationDelayed:
  series: {kraken_replication_lag_seconds: 0+60x70}
  quiet: [60m]
  fires: 61m
KrakenBackupOverdue:
  interval: 1h
  series:
    kraken_backup_last_success_timestamp_seconds: 0x4 18000x30 # at 5h
    kraken_backup_last_success_timestamp_seconds{kraken_cluster="unscheduled"}: 0x35
    kraken_backup_scheduled{kraken_cluster="unscheduled"}: 0x35
  quiet: [31h]
  fires: 33h
KrakenBackupUnverified:
  interval: 1h
  series: {kraken_backup_last_verified_timestamp_seconds: 0x240, kraken_backup_scheduled: 0x23 1x220}
  quiet: [8d23h]
  fires: 9d1h
KrakenAgentsMissing:
  interval: 1h
  series:
    kraken_agents: 100x23 81x3 80x3
    kraken_agents{kraken_cluster="without-agents"}: 0x30
  quiet: [27h]
  fires: 29h
KrakenAgentsDown:
  series:
    up{kraken_role="agent", instance="a"}: 1x4 0x15
    up{kraken_role="agent", instance="b"}: 1x4 0x15
  quiet: [14m]
  fires: 15m
KrakenAgentCertificatesExpiring:
  series:
    kraken_cert_not_after_timestamp_seconds{kraken_role="agent", cert="server"}: 173100x10 # two days and five minutes
  quiet: [5m]
  fires: 6m
KrakenTeamNearQuota:
  series: {'kraken_team_stored_bytes{team="a"}': 90x10 91x20, 'kraken_team_quota_bytes{team="a"}': 100x30}
  quiet: [25m]
  fires: 27m
KrakenTokenExpiring:
  series: {'kraken_token_expiry_timestamp_seconds{token="ci"}': 605400x20, 'kraken_token_expiry_timestamp_seconds{token="old"}': 0x20}
  quiet: [9m]
  fires: 11m
KrakenPullSecretChecksFailing:
  series: {'kraken_pull_secret_checks_total{result="failed"}': 0x10 1+1x20, 'kraken_pull_secret_checks_total{result="denied"}': 0+9x30}
  quiet: [20m]
  fires: 22m
KrakenRequestsQueueing:
  series: {kraken_http_queue_seconds_total: 0+30x20 900+300x25}
  quiet: [30m]
  fires: 40m
