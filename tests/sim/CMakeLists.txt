# The deterministic simulator of the Raft core. It links the build with the deliberate bugs compiled in (none is active unless asked).
kraken_executable(raft_sim
  SOURCES main.cc cluster.cc disk.cc invariants.cc node.cc workload.cc
  DEPS kraken_consensus_raft_mutants)
# Hundreds of seeds: worth optimising.
kraken_optimize(raft_sim)

# With sanitizers a seed costs fifty times as much; what they find, few seeds show.
set(seeds 500)
if(KRAKEN_SANITIZE)
  set(seeds 20)
endif()
add_test(NAME sim_raft_seeds COMMAND raft_sim --from 1 --count ${seeds})
set_tests_properties(sim_raft_seeds PROPERTIES TIMEOUT 600 LABELS sim)
add_test(NAME sim_raft_mutants COMMAND raft_sim --mutants --from 1 --count 2000)
set_tests_properties(sim_raft_mutants PROPERTIES TIMEOUT 600 LABELS "sim;mutants")

# Whole nodes: log, sessions, state machine, frames and handlers around the core.
kraken_executable(kraken_sim
  SOURCES whole/main.cc whole/backing.cc whole/backing_process.cc whole/blobs.cc whole/bucket.cc whole/cached_images.cc whole/cluster.cc whole/cluster_held.cc whole/handlers.cc whole/history.cc whole/images.cc whole/kept_tags.cc whole/links.cc whole/membership.cc whole/mutants.cc whole/node.cc whole/node_client.cc
          whole/old_images.cc whole/undeleted_tags.cc whole/node_groups.cc whole/node_members.cc whole/node_moves.cc whole/operator.cc whole/oracle.cc whole/port.cc whole/store.cc
  DEPS kraken_consensus_raft_mutants kraken_consensus_group_mutants kraken_src_metadata_mutants kraken_src_metadata_state_mutants kraken_src_tasks_mutants kraken_src_ring)
kraken_optimize(kraken_sim)

add_dependencies(kraken_tests_asan raft_sim kraken_sim)
add_test(NAME sim_nodes_seeds COMMAND kraken_sim --from 1 --count ${seeds})
set_tests_properties(sim_nodes_seeds PROPERTIES TIMEOUT 1800 LABELS sim COST 500)
add_test(NAME sim_nodes_seeds_more COMMAND kraken_sim --from 501 --count 1500)
set_tests_properties(sim_nodes_seeds_more PROPERTIES TIMEOUT 3600 LABELS "sim;full")
add_test(NAME sim_nodes_mutants_sample COMMAND kraken_sim --mutants --count 2000
  --only vote_before_sync,session_executes_twice,applied_not_in_batch,entry_unchecked,frame_unchecked,cas_ignores_revision,snapshot_misses_family,wiped_keeps_id,there_is_proof,tag_first,collects_needed,collects_marked)
set_tests_properties(sim_nodes_mutants_sample PROPERTIES TIMEOUT 1800 LABELS "sim;full")
