kraken_library(kraken_src_metadata_state
  SOURCES apply.cc apply_blob.cc apply_collect.cc apply_delete.cc apply_expiry.cc apply_history.cc apply_names.cc apply_provenance.cc apply_quota.cc apply_repository.cc apply_restore.cc apply_settings.cc apply_task.cc apply_usage.cc apply_versions.cc codec.cc commands.cc describe.cc keys.cc machine.cc members.cc
    outcome.cc queries.cc query.cc rows.cc shard_rows.cc tables.cc upkeep_reads.cc wire.cc
  DEPS kraken_storage_kv kraken_src_core kraken_src_base)
