# Scenarios in plain text, run against the Raft core. A broken invariant of the core is an exception with its line, and so a failing scenario.
kraken_executable(raft_scenario
  SOURCES main.cc cluster.cc commands.cc print.cc script.cc words.cc
  DEPS kraken_consensus_raft kraken_tests_sim_hooks)

add_test(NAME scenario_raft COMMAND raft_scenario ${CMAKE_CURRENT_SOURCE_DIR}/cases)
add_test(NAME scenario_raft_mutants COMMAND raft_scenario --mutants 15 ${CMAKE_CURRENT_SOURCE_DIR}/cases)
set_tests_properties(scenario_raft PROPERTIES TIMEOUT 300 LABELS sim)
set_tests_properties(scenario_raft_mutants PROPERTIES TIMEOUT 300 LABELS "sim;mutants")
add_dependencies(kraken_simulators raft_scenario)
kraken_label_test(scenario_raft raft_scenario default)
