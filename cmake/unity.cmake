# Unity builds: each target's sources are replaced by a few translation units that include them (unity.py).
# CMake's UNITY_BUILD knows nothing of conflicting private names, and writes absolute paths, which keep clones from sharing a compiler cache.

find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(KRAKEN_UNITY_DIR ${CMAKE_BINARY_DIR}/unity)

# Compiles <unit> in place of its <members>. unity.py prints the calls.
function(kraken_use_unit target unit members)
  kraken_sources_of(${target} sources)
  list(REMOVE_ITEM sources ${members})
  list(APPEND sources ${unit})
  set_target_properties(${target} PROPERTIES SOURCES "${sources}")
  list(GET members 0 first)
  get_source_file_property(depends ${first} TARGET_DIRECTORY ${target} OBJECT_DEPENDS)
  if(depends)
    set_source_files_properties(${unit} TARGET_DIRECTORY ${target} PROPERTIES OBJECT_DEPENDS "${depends}")
  endif()
  # An edit can add an include or a conflicting name.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${members})
endfunction()

# Appends a line to unity.py's input for each target in and below <directory>.
function(kraken_list_sources directory)
  get_property(targets DIRECTORY ${directory} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type MATCHES "STATIC_LIBRARY|EXECUTABLE")
      kraken_sources_of(${target} sources)
      list(FILTER sources INCLUDE REGEX "[.]cc$")
      list(FILTER sources EXCLUDE REGEX "/generated/")
      list(LENGTH sources count)
      if(count GREATER 1)
        file(APPEND ${KRAKEN_UNITY_DIR}/sources.txt "${target};${sources}\n")
      endif()
    endif()
  endforeach()
  get_property(subdirectories DIRECTORY ${directory} PROPERTY SUBDIRECTORIES)
  foreach(subdirectory IN LISTS subdirectories)
    kraken_list_sources(${subdirectory})
  endforeach()
endfunction()

file(WRITE ${KRAKEN_UNITY_DIR}/sources.txt "")
kraken_list_sources(${CMAKE_SOURCE_DIR})
execute_process(COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/unity.py ${KRAKEN_UNITY_DIR}/sources.txt ${KRAKEN_UNITY_DIR}
  OUTPUT_FILE ${KRAKEN_UNITY_DIR}/units.cmake COMMAND_ERROR_IS_FATAL ANY)
include(${KRAKEN_UNITY_DIR}/units.cmake)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/cmake/unity.py)
