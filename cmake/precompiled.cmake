# Gives each target the options and the precompiled header of its KRAKEN_CODE property (kraken.cmake). Included after the last target.
#
# Without optimisation, a header also has an object file with its inline functions and templates. Other files call those instead of
# generating their own copies.

if(KRAKEN_UNITY)
  set(KRAKEN_PRECOMPILE_FLAGS -DKRAKEN_PRECOMPILE_PROJECT)
endif()
add_custom_target(kraken_precompiled)  # clang-tidy needs every header, even if none of its users is built

# Sets <result> to the hash of the header and of every file that it may include. Editing one of them configures again.
function(kraken_hash_header header result)
  get_property(hash GLOBAL PROPERTY KRAKEN_HASH_${header})
  if(NOT hash)
    execute_process(
      COMMAND ${CMAKE_CXX_COMPILER} ${KRAKEN_CROSS_FLAGS} -std=c++23 -I. -DBOOST_ASIO_SEPARATE_COMPILATION ${KRAKEN_PRECOMPILE_FLAGS}
        -E -frewrite-includes -x c++-header ${header}
      WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE text COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCHALL "\n# 1 \"[.]/[^\"]+" own "${text}")
    list(TRANSFORM own REPLACE ".*\"[.]/" "")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header} ${own})
    string(SHA256 hash "${text}")
    set_property(GLOBAL PROPERTY KRAKEN_HASH_${header} ${hash})
  endif()
  set(${result} ${hash} PARENT_SCOPE)
endfunction()

# Creates the target <name>, which compiles the header.
function(kraken_add_precompiled name code has_asio)
  set(source ${CMAKE_BINARY_DIR}/generated/${name}.cc)
  file(CONFIGURE OUTPUT ${source} CONTENT "")
  add_library(${name} OBJECT ${source})
  add_dependencies(kraken_precompiled ${name})
  target_link_libraries(${name} PRIVATE kraken_options nlohmann_json::nlohmann_json $<${has_asio}:kraken_asio>)
  target_compile_options(${name} PRIVATE ${KRAKEN_OPTIONS_${code}} ${KRAKEN_PRECOMPILE_FLAGS} "SHELL:-Xclang -fno-pch-timestamp")
  set(header cmake/precompiled.h)
  if(code STREQUAL "tests")
    set(header cmake/precompiled_test.h)
    target_link_libraries(${name} PRIVATE GTest::gtest GTest::gmock)
  endif()
  if("-O0" IN_LIST KRAKEN_OPTIONS_${code} OR (CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT KRAKEN_FUZZ))
    target_compile_options(${name} PRIVATE -fpch-codegen)
    set_source_files_properties(${source} PROPERTIES COMPILE_FLAGS "-Xclang -building-pch-with-obj")
    set_target_properties(${name} PROPERTIES KRAKEN_HAS_OBJECT ON)
  endif()
  # In quotes, or CMake writes the whole path into a file that the cache hashes for each user of the header.
  target_precompile_headers(${name} PRIVATE "\"${header}\"")

  # An upgraded package's files are dated before the last build, so Ninja misses them. It does notice a changed command line.
  kraken_hash_header(${header} hash)
  target_compile_definitions(${name} PRIVATE KRAKEN_PRECOMPILED_${hash})

  # The compiler cache identifies the header by this file. Only the header's inputs may go in, since a change recompiles everything.
  set(sum "$<TARGET_PROPERTY:${name},COMPILE_OPTIONS> $<TARGET_PROPERTY:${name},COMPILE_DEFINITIONS> ${CMAKE_CXX_COMPILER_VERSION}")
  file(GENERATE OUTPUT ${CMAKE_BINARY_DIR}/CMakeFiles/${name}.dir/cmake_pch.hxx.pch.sum CONTENT "${sum}\n")
endfunction()

# Sets <result> to 1 if the target links Asio, directly or not, and otherwise to 0.
function(kraken_links_asio target result)
  set(found 0)
  get_target_property(libraries ${target} LINK_LIBRARIES)
  list(FILTER libraries INCLUDE REGEX "^kraken_")
  foreach(library IN LISTS libraries)
    if(library STREQUAL "kraken_asio")
      set(found 1)
    elseif(NOT found)
      kraken_links_asio(${library} found)
    endif()
  endforeach()
  set(${result} ${found} PARENT_SCOPE)
endfunction()

function(kraken_use_precompiled target code)
  set(name kraken_precompiled_${code})
  kraken_links_asio(${target} has_asio)
  if(has_asio)
    string(APPEND name _asio)
  endif()
  if(NOT TARGET ${name})
    kraken_add_precompiled(${name} ${code} ${has_asio})
  endif()
  # Not REUSE_FROM: it names the header by a second absolute path, and then no two clones share a compiler cache. The files depend on the
  # header, not the target on its target: Ninja orders only links by the latter, and a file compiled too early finds no header.
  set(header ${CMAKE_BINARY_DIR}/CMakeFiles/${name}.dir/cmake_pch.hxx.pch)
  kraken_sources_of(${target} sources)
  list(FILTER sources INCLUDE REGEX "[.]cc$")
  set_property(SOURCE ${sources} TARGET_DIRECTORY ${target} APPEND PROPERTY OBJECT_DEPENDS ${header})
  target_compile_options(${target} PRIVATE ${KRAKEN_OPTIONS_${code}} "SHELL:-Winvalid-pch -include-pch ${header}")
  get_target_property(has_object ${name} KRAKEN_HAS_OBJECT)
  if(has_object)
    target_link_libraries(${target} PRIVATE "$<FILTER:$<TARGET_OBJECTS:${name}>,EXCLUDE,[.]pch$>")
  endif()
endfunction()

get_property(targets GLOBAL PROPERTY KRAKEN_TARGETS)
foreach(target IN LISTS targets)
  get_target_property(code ${target} KRAKEN_CODE)
  if(code)
    kraken_use_precompiled(${target} ${code})
  endif()
endforeach()
