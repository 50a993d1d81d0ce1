# Files that share no private name are compiled as one (together.py): a third of the work, for builds that are made whole and once. A change
# costs more then, so what people work with does without; and the release's recorded profile knows the product's functions by their files.

# KRAKEN_TOGETHER: what is compiled so: `all` (sanitizer builds, unasked), `tests`: what is no part of the product, or nothing.

find_package(Python3 REQUIRED COMPONENTS Interpreter)

# kraken_together(<targets> <sources>): as together.py prints it. One file that includes the sources takes their place in each target.
# Not CMake's UNITY_BUILD: it writes whole paths into that file, and then no two clones share a compiler cache.
function(kraken_together targets sources)
  set(text "")
  foreach(source IN LISTS sources)
    file(RELATIVE_PATH name ${CMAKE_SOURCE_DIR} ${source})
    string(APPEND text "#include \"${name}\"\n")
  endforeach()
  # Named after its first source, so that it keeps its name when other groups change.
  list(GET sources 0 first)
  file(RELATIVE_PATH name ${CMAKE_SOURCE_DIR} ${first})
  set(group ${CMAKE_BINARY_DIR}/together/${name})
  file(CONFIGURE OUTPUT ${group} CONTENT "${text}" @ONLY)

  foreach(target IN LISTS targets)
    get_target_property(folder ${target} SOURCE_DIR)
    get_target_property(listed ${target} SOURCES)
    set(kept ${group})
    foreach(source IN LISTS listed)
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE OUTPUT_VARIABLE path)
      if(NOT path IN_LIST sources)
        list(APPEND kept ${source})
      endif()
    endforeach()
    set_target_properties(${target} PROPERTIES SOURCES "${kept}")
    # What one file waits for (kraken_reuse_precompiled), all wait for.
    get_source_file_property(headers ${first} TARGET_DIRECTORY ${target} OBJECT_DEPENDS)
    if(headers)
      set_source_files_properties(${group} TARGET_DIRECTORY ${target} PROPERTIES OBJECT_DEPENDS "${headers}")
    endif()
  endforeach()
endfunction()

# Appends a line for each target in and below <folder> to the list of together.py.
function(kraken_list_sources folder)
  get_property(targets DIRECTORY ${folder} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(KRAKEN_TOGETHER STREQUAL "tests" AND NOT "${folder}/" MATCHES "^${CMAKE_SOURCE_DIR}/tests/" AND NOT target MATCHES "_mutants$")
      continue()
    endif()
    if(type MATCHES "STATIC_LIBRARY|EXECUTABLE")
      get_target_property(sources ${target} SOURCES)
      list(FILTER sources INCLUDE REGEX "[.]cc$")
      list(FILTER sources EXCLUDE REGEX "^/")  # generated
      list(LENGTH sources count)
      if(count GREATER 1)
        string(APPEND lines "${target}")
        foreach(source IN LISTS sources)
          cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE)
          string(APPEND lines ";${source}")
        endforeach()
        string(APPEND lines "\n")
      endif()
    endif()
  endforeach()
  file(APPEND ${CMAKE_BINARY_DIR}/generated/sources.txt "${lines}")
  get_property(folders DIRECTORY ${folder} PROPERTY SUBDIRECTORIES)
  foreach(below IN LISTS folders)
    kraken_list_sources(${below})
  endforeach()
endfunction()

file(WRITE ${CMAKE_BINARY_DIR}/generated/sources.txt "")
kraken_list_sources(${CMAKE_SOURCE_DIR})
execute_process(COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/cmake/together.py ${CMAKE_BINARY_DIR}/generated/sources.txt
  OUTPUT_FILE ${CMAKE_BINARY_DIR}/generated/together.cmake COMMAND_ERROR_IS_FATAL ANY)
include(${CMAKE_BINARY_DIR}/generated/together.cmake)
# A name that clashes from now on divides its group at once.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${kraken_together_sources})
