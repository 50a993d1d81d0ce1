kraken_library(kraken_src_tasks
  SOURCES backend_repair.cc backlog.cc cache_expiry.cc cache_pins.cc executor.cc free_plan.cc garbage_run.cc leftovers.cc misplaced_tags.cc name_patterns.cc pin_keeper.cc protection.cc pull_notes.cc purge.cc repair.cc repair_act.cc repository_removal.cc repository_size.cc retention.cc retention_rules.cc stored_retention.cc throttle.cc untagged.cc usage.cc write_back.cc
  DEPS PkgConfig::re2 kraken_config kraken_storage_backend kraken_src_blobs kraken_src_jobs kraken_src_metadata kraken_src_net kraken_src_base)
