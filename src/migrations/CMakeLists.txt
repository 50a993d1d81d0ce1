kraken_library(kraken_src_migrations
  SOURCES complete_index.cc count_usage.cc default_rules.cc deletion_pause.cc import_elsewhere.cc pattern_admin.cc raise.cc runner.cc walk.cc
  DEPS kraken_config kraken_consensus_group kraken_src_jobs kraken_src_metadata kraken_src_tasks kraken_storage_kv)
