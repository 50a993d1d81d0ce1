set(sources apply.cc apply_blob.cc apply_collect.cc apply_delete.cc apply_history.cc apply_names.cc apply_provenance.cc apply_repository.cc apply_restore.cc apply_settings.cc apply_task.cc apply_versions.cc codec.cc commands.cc describe.cc keys.cc machine.cc members.cc
  outcome.cc queries.cc query.cc rows.cc wire.cc)
kraken_library(kraken_src_metadata_state
  SOURCES ${sources}
  DEPS kraken_storage_kv kraken_src_core kraken_src_base)

# The same sources with the deliberate bugs of mutants.h compiled in. Only tests/sim links it.
kraken_library(kraken_src_metadata_state_mutants
  SOURCES ${sources}
  DEPS kraken_storage_kv kraken_src_core kraken_src_base)
set_target_properties(kraken_src_metadata_state_mutants PROPERTIES EXCLUDE_FROM_ALL ON)
target_compile_definitions(kraken_src_metadata_state_mutants PUBLIC KR_STATE_MUTANTS)
kraken_optimize(kraken_src_metadata_state_mutants)
