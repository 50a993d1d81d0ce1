kraken_library(kraken_src_admin
  SOURCES ask_node.cc cache.cc catalog.cc cluster_status.cc collection.cc inspect.cc inspect_log.cc inspect_requests.cc inspect_check.cc inspect_files.cc node_status.cc outlook.cc problems.cc process.cc repair.cc repair_jobs.cc repositories.cc retention.cc rights.cc ring_routes.cc spoken_error.cc status.cc swarm.cc tasks.cc zone_risks.cc
          await_settings.cc diagnosis.cc disk_watch.cc fleet.cc messages.cc monitor.cc peer_watch.cc problem_history.cc problem_kinds.cc symptoms.cc task_watch.cc
  DEPS kraken_src_access kraken_http kraken_src_net kraken_src_metadata kraken_src_blobs kraken_src_tasks kraken_consensus_group kraken_storage_blob kraken_storage_kv kraken_src_base nlohmann_json::nlohmann_json)
