# Exhaustive search of small groups.
kraken_executable(raft_model HOT
  SOURCES main.cc check.cc replica.cc search.cc ../scenario/print.cc
  DEPS kraken_consensus_raft kraken_tests_sim_hooks)

# A sanitizer build walks fewer states.
set(states 500000)
if(KRAKEN_SANITIZE)
  set(states 30000)
endif()
add_test(NAME model_raft COMMAND raft_model --states ${states})
add_test(NAME model_raft_instant COMMAND raft_model --instant 1 --states ${states})
add_test(NAME model_raft_mutants COMMAND raft_model --mutants 4 --states 20000)
add_test(NAME model_raft_large COMMAND raft_model --states 10000000 -v)
add_test(NAME model_raft_instant_large COMMAND raft_model --instant 1 --states 10000000 -v)
set_tests_properties(model_raft model_raft_instant PROPERTIES TIMEOUT 600 LABELS sim)
set_tests_properties(model_raft_mutants PROPERTIES TIMEOUT 600 LABELS "sim;mutants")
set_tests_properties(model_raft_large model_raft_instant_large PROPERTIES TIMEOUT 3600 LABELS "sim;long")
add_dependencies(kraken_simulators raft_model)
