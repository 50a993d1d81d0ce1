# The subcommands, as a library so that tests can call them, and the binary.
kraken_directory(COLD EXCEPT allocator.cc main.cc DEPS kraken_src_agent kraken_src_node CLI11::CLI11 kraken_libarchive ZLIB::ZLIB)
# Sanitizers bring an allocator of their own.
if(NOT KRAKEN_SANITIZE)
  set(allocator allocator.cc)
  set(jemalloc PkgConfig::jemalloc)
endif()
# The linker keeps the first copy of each inline function, which should be one that is optimised for speed.
foreach(library IN ITEMS consensus_raft consensus_group consensus_group_formats http src_base src_core src_net src_node_metadata_state)
  list(APPEND optimised $<TARGET_OBJECTS:kraken_${library}>)
endforeach()
kraken_executable(kraken COLD SOURCES main.cc ${allocator} DEPS ${optimised} kraken_tools ${jemalloc})
