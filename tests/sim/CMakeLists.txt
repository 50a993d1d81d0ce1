kraken_library(kraken_tests_sim_hooks SOURCES hooks.cc)

# The deterministic simulator of the Raft core.
kraken_executable(raft_sim HOT
  SOURCES main.cc cluster.cc disk.cc invariants.cc node.cc workload.cc
  DEPS kraken_consensus_raft kraken_tests_sim_hooks)

# With sanitizers a seed costs fifty times as much; what they find, few seeds show.
set(seeds 500)
if(KRAKEN_SANITIZE)
  set(seeds 20)
endif()
add_test(NAME sim_raft_seeds COMMAND raft_sim --from 1 --count ${seeds})
set_tests_properties(sim_raft_seeds PROPERTIES TIMEOUT 600 LABELS sim)
kraken_label_test(sim_raft_seeds raft_sim default)
add_test(NAME sim_raft_mutants COMMAND raft_sim --mutants --from 1 --count 2000)
set_tests_properties(sim_raft_mutants PROPERTIES TIMEOUT 600 LABELS "sim;mutants")

# The simulated clients. Their coroutines take longer to optimise than to run.
kraken_library(kraken_tests_sim_clients COLD
  SOURCES whole/backing.cc whole/backing_process.cc whole/blobs.cc whole/bucket.cc whole/cached_images.cc whole/handlers.cc whole/images.cc
          whole/kept_tags.cc whole/mutants.cc whole/old_images.cc whole/undeleted_tags.cc
  DEPS kraken_consensus_group kraken_src_node_metadata kraken_src_node_metadata_state kraken_src_node_migrations kraken_src_node_upkeep kraken_src_core kraken_tests_sim_hooks)

# Whole nodes: the production engine, state machine and handlers over simulated ports.
kraken_executable(kraken_sim HOT
  SOURCES whole/history.cc whole/membership.cc whole/store.cc whole/oracle.cc
          whole/cluster.cc whole/cluster_held.cc whole/drills.cc whole/links.cc whole/main.cc whole/node.cc whole/operator.cc whole/port.cc whole/process.cc
          whole/snapshots.cc whole/sockets.cc whole/threads.cc
  DEPS kraken_consensus_group kraken_src_node_metadata_state kraken_tests_sim_clients)
# A simulated node must neither end the simulator nor log in real time, so whole/process.cc replaces end_process and log::write.
set(end_process _ZN6kraken11end_processESt17basic_string_viewIcSt11char_traitsIcEES3_)
set(log_write _ZN6kraken3log5writeENS0_5LevelESt17basic_string_viewIcSt11char_traitsIcEES5_)
target_compile_definitions(kraken_sim PRIVATE KR_END_PROCESS="${end_process}" KR_LOG_WRITE="${log_write}")
target_link_options(kraken_sim PRIVATE -Wl,--wrap=${end_process},--wrap=${log_write})
if(NOT KRAKEN_SANITIZE)
  target_link_libraries(kraken_sim PRIVATE PkgConfig::jemalloc)
endif()

add_dependencies(kraken_simulators raft_sim kraken_sim)
add_test(NAME sim_nodes_seeds COMMAND kraken_sim --from 1 --count ${seeds})
set_tests_properties(sim_nodes_seeds PROPERTIES TIMEOUT 1800 LABELS sim COST 500)
add_test(NAME sim_nodes_seeds_long COMMAND kraken_sim --from 501 --count 1500)
set_tests_properties(sim_nodes_seeds_long PROPERTIES TIMEOUT 3600 LABELS "sim;long")
add_test(NAME sim_nodes_mutants_sample COMMAND kraken_sim --mutants --count 2000
  --only vote_before_sync,session_executes_twice,applied_not_in_batch,entry_unchecked,frame_unchecked,cas_ignores_revision,snapshot_misses_family,wiped_keeps_id,there_is_proof,tag_first,collects_needed,collects_marked)
set_tests_properties(sim_nodes_mutants_sample PROPERTIES TIMEOUT 1800 LABELS "sim;mutants;long")
# One mutant for each of the engine's mechanisms, and each bug that it once had.
add_test(NAME sim_engine_mutants COMMAND kraken_sim --mutants --count 2000
  --only relay_misaddressed,held_without_limit,fence_not_stored,skips_newer_entry,repair_skips_journal,forms_before_sync,fenced_withholds_rows,fenced_never_leads,lost_sync_reported_once,compacts_during_install,handshake_before_sync,idle_reads_never_expire,request_ids_reused,unreadable_ring_ignored,resumes_destroyed)
set_tests_properties(sim_engine_mutants PROPERTIES TIMEOUT 1800 LABELS "sim;mutants;long")
