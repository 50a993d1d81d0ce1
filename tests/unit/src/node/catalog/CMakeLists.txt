kraken_unit_test(unit_src_node_catalog THREADS
  SOURCES aliases_test.cc ownership_test.cc reach_test.cc replicated_test.cc rules_test.cc undelete_test.cc upstream_tags_test.cc
  DEPS kraken_src_node_catalog kraken_src_node_servers kraken_src_node_servers_admin)
