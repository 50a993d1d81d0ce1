kraken_unit_test(unit_src_node_metadata_state
  SOURCES refusal_test.cc apply_test.cc backing_test.cc codec_test.cc collect_test.cc delete_test.cc history_test.cc keep_test.cc keys_test.cc members_test.cc names_test.cc query_test.cc referrers_test.cc schedules_test.cc settings_test.cc versions_test.cc
  DEPS kraken_src_node_metadata_state kraken_src_net)
# What the rules of a blob's life are for: each is left out once, and some course must then break an invariant.
kraken_unit_test(unit_src_node_metadata_state_model SEEDS
  SOURCES model_test.cc
  DEPS kraken_src_node_metadata_state kraken_src_net)
