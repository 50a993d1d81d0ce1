add_library(kraken_unit_main STATIC unit/main.cc)
target_link_libraries(kraken_unit_main PRIVATE kraken_options kraken_src_base GTest::gtest)

kraken_add_directories(${CMAKE_CURRENT_SOURCE_DIR})

# What the process tests run (harness/tools.py).
if(NOT KRAKEN_SANITIZE)
  add_custom_target(kraken_test_tools DEPENDS kraken chaos_proxy disk_faults fill_cache forget_unsynced history_check nemesis_shim raft_sim remote_client silent_names)
endif()
