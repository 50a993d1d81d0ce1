add_library(kraken_unit_main STATIC unit/main.cc)
target_link_libraries(kraken_unit_main PRIVATE kraken_options kraken_src_base GTest::gtest)

# Every folder below that has a CMakeLists.txt is a test folder; unit/ mirrors the tree.
file(GLOB_RECURSE lists RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/CMakeLists.txt)
list(SORT lists)
foreach(file IN LISTS lists)
  get_filename_component(folder ${file} DIRECTORY)
  add_subdirectory(${folder})
endforeach()

# What the process tests run (harness/tools.py).
if(NOT KRAKEN_SANITIZE)
  add_custom_target(kraken_test_tools DEPENDS kraken chaos_proxy disk_faults fill_cache forget_unsynced history_check nemesis_shim raft_sim silent_names)
endif()
