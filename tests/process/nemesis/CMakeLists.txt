# The shims stand before libc's own calls, which the sanitizers do too: not in those builds.
if(NOT KRAKEN_SANITIZE)
  add_library(nemesis_shim SHARED nemesis_shim.cc)
  target_link_libraries(nemesis_shim PRIVATE ${CMAKE_DL_LIBS})
  kraken_executable(chaos_proxy SOURCES chaos_proxy.cc DEPS kraken_src_net)
endif()
