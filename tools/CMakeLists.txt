# The subcommands, as a library so that tests can call them, and the binary.
kraken_library(kraken_tools
  SOURCES
    access_command.cc asked.cc backend_command.cc backend_repair_command.cc blob_repair_command.cc caller.cc cert_command.cc cert_revoke_command.cc cert_token_command.cc commands.cc config_command.cc confirm.cc credentials.cc doctor_command.cc file_kind.cc gc_command.cc grant_command.cc host_config.cc image_command.cc login_command.cc manual_command.cc node_command.cc
    progress.cc registry_access.cc repair_command.cc replicate_command.cc repo_command.cc retention_command.cc cache_command.cc rights.cc ring_command.cc rollout_command.cc routes_command.cc service_manager.cc signals.cc
    status_command.cc swarm_command.cc task_command.cc testfs.cc testfs_command.cc user_command.cc watchers.cc words.cc
    canary_command.cc health_command.cc kubernetes.cc
    backup_command.cc backup_drill.cc backup_results.cc job_command.cc job_follower.cc offline_repair_command.cc
    deploy/cert_commands.cc deploy/chart_check.cc deploy/site_commands.cc deploy/zone_command.cc
    admin_session.cc catalog_command.cc preheat_command.cc block_command.cc token_command.cc usage_command.cc sso.cc credential_helper.cc
    diagnose/bundle_command.cc diagnose/problem_output.cc diagnose/events_command.cc diagnose/explain_pull_command.cc diagnose/heal_command.cc diagnose/help_command.cc
    diagnose/redactor.cc diagnose/top_command.cc diagnose/tune_command.cc
    inspect/inspect_command.cc inspect/rows.cc runtime_command.cc
  DEPS
    kraken_src_node kraken_src_access kraken_src_agent kraken_src_admin kraken_src_teams kraken_storage_kv_rocksdb kraken_http kraken_src_net kraken_config kraken_src_core kraken_src_ring kraken_src_metadata kraken_storage_backend kraken_storage_blob
    kraken_consensus_group kraken_src_client kraken_src_deploy kraken_src_doctor kraken_src_inspect kraken_src_offline_repair kraken_src_runtime
    CLI11::CLI11 nlohmann_json::nlohmann_json)
# Sanitizers bring an allocator of their own.
if(NOT KRAKEN_SANITIZE AND NOT KRAKEN_FUZZ)
  set(allocator allocator.cc)
  set(jemalloc PkgConfig::jemalloc)
endif()
# The linker keeps the first copy of each inline function, which should be one that is optimised for speed.
get_property(optimised GLOBAL PROPERTY KRAKEN_OPTIMISED_OBJECTS)
kraken_executable(kraken SOURCES main.cc ${allocator} DEPS ${optimised} kraken_tools ${jemalloc})
