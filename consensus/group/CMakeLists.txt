# Stored and wire formats.
set(formats envelope.cc identity.cc log_store.cc replica.cc state_digest.cc system_state.cc
  wire/beats.cc wire/frame.cc wire/handshake.cc wire/log_ends.cc wire/report.cc wire/requests.cc wire/row_range.cc wire/snapshot_tables.cc)
# Everything that reaches the world only through ports/.
set(engine links.cc
  ports/context.cc ports/pending.cc
  storage/applier.cc storage/apply_turn.cc storage/log_writer.cc storage/row_journal.cc storage/sessions.cc
  peers/connectivity.cc peers/peers.cc peers/router.cc peers/topology.cc
  replication/catch_up.cc replication/replica_set.cc
  requests/query_server.cc requests/shard_client.cc requests/shard_server.cc requests/view_queue.cc
  membership/admission.cc membership/adoption.cc membership/formation.cc membership/ring_changes.cc
  placement/leader_balancer.cc placement/reconcile.cc placement/replica_mover.cc placement/replica_reaper.cc
  health/divergence.cc health/fences.cc health/lost_syncs.cc health/node_health.cc health/row_repair.cc
  engine/engine.cc engine/startup.cc engine/status.cc)

# The fuzzers link this alone (tests/fuzz).
kraken_library(kraken_consensus_group_formats HOT
  SOURCES ${formats} runtime/snapshot_files.cc
  DEPS kraken_consensus_raft kraken_storage_kv kraken_src_core kraken_src_base PkgConfig::xxhash)

kraken_library(kraken_consensus_group HOT
  SOURCES ${engine} node.cc recovery.cc runtime/runtime.cc runtime/snapshots.cc runtime/threads.cc runtime/tls_links.cc runtime/transport.cc
  DEPS kraken_consensus_group_formats kraken_src_net)

option(KRAKEN_COVERAGE "Instrument consensus/group for scripts/coverage" OFF)
if(KRAKEN_COVERAGE)
  foreach(target kraken_consensus_group_formats kraken_consensus_group)
    target_compile_options(${target} PRIVATE -fprofile-instr-generate -fcoverage-mapping)
    target_link_options(${target} INTERFACE -fprofile-instr-generate)
  endforeach()
endif()
