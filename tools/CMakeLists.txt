# The subcommands, as a library so that tests can call them, and the binary.
kraken_library(kraken_tools
  SOURCES
    admin_session.cc asked.cc caller.cc commands.cc confirm.cc credentials.cc file_kind.cc host_config.cc job_follower.cc manual_command.cc conventions.cc image_names.cc openapi.cc output.cc routes_command.cc secret_arguments.cc words.cc
    access/access_command.cc access/cert_command.cc access/cert_revoke_command.cc access/cert_token_command.cc access/credential_helper.cc access/docker_credentials.cc access/grant_command.cc access/login_authority.cc access/login_command.cc access/rights.cc access/sso.cc access/token_command.cc access/user_command.cc
    cluster/backend_repair_command.cc cluster/backup_command.cc cluster/backup_drill.cc cluster/backup_results.cc cluster/blob_repair_command.cc cluster/offline_repair_command.cc cluster/repair_command.cc cluster/ring_command.cc cluster/rollout_command.cc
    deploy/cert_commands.cc deploy/chart_check.cc deploy/rollout_check.cc deploy/site_commands.cc deploy/zone_command.cc
    diagnose/bundle_command.cc diagnose/canary_command.cc diagnose/doctor_command.cc diagnose/events_command.cc diagnose/explain_pull_command.cc diagnose/heal_command.cc diagnose/health_command.cc diagnose/help_command.cc diagnose/problem_output.cc diagnose/redactor.cc diagnose/status_command.cc diagnose/swarm_command.cc diagnose/top_command.cc diagnose/tune_command.cc
    images/catalog_command.cc images/image_command.cc images/preheat_command.cc images/progress.cc images/registry_access.cc images/repo_command.cc
    inspect/inspect_command.cc inspect/rows.cc
    run/config_command.cc run/founding_wait.cc run/kubernetes.cc run/narrator.cc run/node_command.cc run/runtime_command.cc run/serve_command.cc run/service_manager.cc run/signals.cc run/testfs.cc run/testfs_command.cc run/unpack_command.cc run/watchers.cc
    storage/backend_command.cc storage/cache_command.cc storage/gc_command.cc storage/job_command.cc storage/replicate_command.cc storage/retention_command.cc storage/task_command.cc
    teams/block_command.cc teams/usage_command.cc
  DEPS
    kraken_src_node kraken_src_access kraken_src_agent kraken_src_admin kraken_src_teams kraken_storage_kv_rocksdb kraken_http kraken_src_net kraken_config kraken_src_core kraken_src_ring kraken_src_metadata kraken_storage_backend kraken_storage_blob
    kraken_consensus_group kraken_src_client kraken_src_deploy kraken_src_doctor kraken_src_inspect kraken_src_offline_repair kraken_src_runtime kraken_src_unpack
    CLI11::CLI11 nlohmann_json::nlohmann_json)
# Sanitizers bring an allocator of their own.
if(NOT KRAKEN_SANITIZE AND NOT KRAKEN_FUZZ)
  set(allocator allocator.cc)
  set(jemalloc PkgConfig::jemalloc)
endif()
# The linker keeps the first copy of each inline function, which should be one that is optimised for speed.
get_property(optimised GLOBAL PROPERTY KRAKEN_OPTIMISED_OBJECTS)
kraken_executable(kraken SOURCES main.cc ${allocator} DEPS ${optimised} kraken_tools ${jemalloc})
