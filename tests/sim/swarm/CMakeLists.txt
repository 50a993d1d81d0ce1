# The swarm as it ships over simulated links; scripts/bench swarm-sim runs it too.
kraken_library(kraken_swarm_sim HOT
  SOURCES cold.cc fleet.cc outage.cc record.cc report.cc shape.cc transfer.cc
  DEPS kraken_config kraken_src_p2p_swarm kraken_src_node_tracker_handout nlohmann_json::nlohmann_json)
kraken_executable(swarm_sim SOURCES main.cc DEPS kraken_swarm_sim CLI11::CLI11)

kraken_unit_test(unit_tests_sim_swarm SOURCES fleet_test.cc outage_test.cc DEPS kraken_swarm_sim)
# A smaller fleet, to the bars of the whole one. With sanitizers the unit test runs the same code over fewer hosts.
if(NOT KRAKEN_SANITIZE)
  add_test(NAME sim_swarm_fleet COMMAND swarm_sim fleet --hosts 50 --seeds 20)
  add_test(NAME sim_swarm_fleet_larger COMMAND swarm_sim fleet --hosts 100)
  set_tests_properties(sim_swarm_fleet sim_swarm_fleet_larger PROPERTIES TIMEOUT 600 LABELS sim)
endif()
