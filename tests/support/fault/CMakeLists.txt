# The shims stand before libc's own calls, which the sanitizers do too: not in those builds.
if(NOT KRAKEN_SANITIZE)
  add_library(forget_unsynced SHARED forget_unsynced.cc)
  target_link_libraries(forget_unsynced PRIVATE ${CMAKE_DL_LIBS})
  add_library(disk_faults SHARED disk_faults.cc)
  target_link_libraries(disk_faults PRIVATE ${CMAKE_DL_LIBS})
  add_library(silent_names SHARED silent_names.cc)
  target_link_libraries(silent_names PRIVATE ${CMAKE_DL_LIBS})
endif()
