add_library(kraken_unit_main STATIC unit/main.cc)
target_link_libraries(kraken_unit_main PRIVATE kraken_options kraken_src_base GTest::gtest)
# GCC mistakes GoogleTest's macros for ambiguous `else` branches, and a reference to a metric for one to the temporary that names it.
target_compile_options(kraken_unit_main INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-dangling-else -Wno-dangling-reference>)

kraken_add_directories(${CMAKE_CURRENT_SOURCE_DIR})

# What the process tests run (harness/tools.py).
if(NOT KRAKEN_SANITIZE)
  add_custom_target(kraken_test_tools DEPENDS kraken chaos_proxy disk_faults fill_cache forget_unsynced history_check nemesis_shim raft_sim remote_client silent_names)
endif()
