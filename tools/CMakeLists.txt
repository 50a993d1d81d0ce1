# The subcommands, as a library so that tests can call them, and the binary.
kraken_directory(EXCEPT allocator.cc main.cc DEPS kraken_src_agent kraken_src_node CLI11::CLI11 PkgConfig::libarchive ZLIB::ZLIB)
# Sanitizers bring an allocator of their own.
if(NOT KRAKEN_SANITIZE AND NOT KRAKEN_FUZZ)
  set(allocator allocator.cc)
  set(jemalloc PkgConfig::jemalloc)
endif()
# The linker keeps the first copy of each inline function, which should be one that is optimised for speed.
get_property(optimised GLOBAL PROPERTY KRAKEN_OPTIMISED_OBJECTS)
kraken_executable(kraken SOURCES main.cc ${allocator} DEPS ${optimised} kraken_tools ${jemalloc})
