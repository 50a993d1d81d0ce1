kraken_library(kraken_src_admin
  SOURCES
    ask_node.cc messages.cc spoken_error.cc
    cluster/await_settings.cc cluster/fleet.cc cluster/repair.cc cluster/repair_jobs.cc cluster/rights.cc cluster/ring_routes.cc cluster/subjects.cc
    content/cache.cc content/catalog.cc content/collection.cc content/repositories.cc content/retention.cc content/tasks.cc
    health/cluster_status.cc health/diagnosis.cc health/disk_watch.cc health/monitor.cc health/node_status.cc health/outlook.cc health/peer_watch.cc health/problem_history.cc health/problem_kinds.cc health/problems.cc health/process.cc health/status.cc health/swarm.cc health/symptoms.cc health/task_watch.cc health/zone_risks.cc
    inspect/inspect.cc inspect/inspect_check.cc inspect/inspect_files.cc inspect/inspect_log.cc inspect/inspect_requests.cc
  DEPS kraken_src_access kraken_http kraken_src_net kraken_src_metadata kraken_src_migrations kraken_src_blobs kraken_src_tasks kraken_consensus_group kraken_storage_blob kraken_storage_kv kraken_src_base nlohmann_json::nlohmann_json)
