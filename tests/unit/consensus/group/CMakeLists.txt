set(group_deps kraken_consensus_group kraken_storage_kv_memory kraken_storage_kv_rocksdb)
kraken_unit_test(unit_consensus_group
  SOURCES envelope_test.cc frame_test.cc handshake_test.cc links_test.cc log_ends_test.cc log_store_test.cc requests_test.cc row_range_test.cc sessions_test.cc identity_test.cc state_digest_test.cc
          system_state_test.cc adoption_test.cc reconcile_test.cc row_journal_test.cc stall_history_test.cc
  DEPS ${group_deps})
kraken_unit_test(unit_consensus_group_cluster THREADS
  SOURCES applier_test.cc cluster_test.cc fences_test.cc log_writer_test.cc membership_test.cc readiness_test.cc reads_test.cc recovery_test.cc take_rows_test.cc tls_links_test.cc transport_test.cc versions_test.cc
  DEPS ${group_deps})
if(NOT KRAKEN_SANITIZE)  # it has a time limit
  kraken_unit_test(unit_consensus_group_pause SOURCES pause_test.cc DEPS ${group_deps})
endif()
kraken_unit_test(unit_consensus_group_snapshot THREADS
  SOURCES snapshot_test.cc snapshot_transfer_test.cc
  DEPS ${group_deps})
kraken_unit_test(unit_consensus_group_ring THREADS
  SOURCES ring_test.cc
  DEPS ${group_deps})
# The longest of all: begun first, so that nothing waits for them at the end.
set_tests_properties(unit_consensus_group_cluster unit_consensus_group_snapshot unit_consensus_group_ring PROPERTIES COST 1000)
# Not a test: what the group layer costs by itself (see its first lines).
kraken_executable(group_load SOURCES load.cc DEPS ${group_deps} GTest::gtest)
set_target_properties(group_load PROPERTIES EXCLUDE_FROM_ALL ON)
