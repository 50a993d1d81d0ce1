kraken_unit_test(unit_src_node_replication
  SOURCES pull_events_test.cc routing_test.cc waiting_test.cc
  DEPS kraken_src_node_replication kraken_src_registry nlohmann_json::nlohmann_json)
