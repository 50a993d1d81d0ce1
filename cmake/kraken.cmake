# The functions that directories use (unit_test.cmake has one more):
#   kraken_directory([SPEED] [EXCEPT ...] DEPS ...)              the static library of a directory
#   kraken_library(<target> [SPEED] SOURCES ... DEPS ...)        a static library of some files
#   kraken_executable(<target> [SPEED] SOURCES ... DEPS ...)
# SPEED is one of the words that compiler.cmake lists, such as HOT or COLD.

# What clang-tidy needs before it can read the sources: precompiled and generated headers.
add_custom_target(kraken_headers)

# Gives a target the optimisation level for its speed, and the precompiled header for that level. A compiler accepts a precompiled header
# only with the options that made it, so each level has a target that owns one.
function(kraken_set_speed target speed)
  list(FIND KRAKEN_SPEEDS ${speed} index)
  list(GET KRAKEN_LEVELS ${index} level)
  set(options -O${level} $<$<AND:$<CONFIG:Release>,$<BOOL:${level}>>:-D_FORTIFY_SOURCE=2>)
  target_compile_options(${target} PRIVATE ${options})
  if(speed STREQUAL "TIGHT")  # too few and too small to repay a header of their own
    return()
  endif()
  set(owner kraken_precompiled_O${level})
  set(header cmake/precompiled.h)
  if(speed STREQUAL "TEST")
    set(owner kraken_precompiled_test)
    set(header cmake/precompiled_test.h)
  endif()
  if(NOT TARGET ${owner})
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/${owner}.cc CONTENT "")
    add_library(${owner} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/generated/${owner}.cc)
    target_link_libraries(${owner} PRIVATE kraken_options $<$<STREQUAL:${speed},TEST>:GTest::gmock>)
    target_compile_options(${owner} PRIVATE ${options})
    add_dependencies(kraken_headers ${owner})
    # In quotes, or CMake writes the whole path into a file that the compiler cache hashes.
    target_precompile_headers(${owner} PRIVATE "\"${header}\"")
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
endfunction()

# Sets `arg_SOURCES`, `arg_DEPS`, `arg_EXCEPT` and `speed` in the calling function.
macro(kraken_parse_arguments)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS;EXCEPT" ${ARGN})
  set(speed WARM ${arg_UNPARSED_ARGUMENTS})
  list(GET speed -1 speed)
  if(NOT speed IN_LIST KRAKEN_SPEEDS)
    message(FATAL_ERROR "${speed} is none of ${KRAKEN_SPEEDS}")
  endif()
endmacro()

function(kraken_library target)
  kraken_parse_arguments(${ARGN})
  add_library(${target} STATIC ${arg_SOURCES})
  target_link_libraries(${target} PUBLIC kraken_options ${arg_DEPS})
  kraken_set_speed(${target} ${speed})
endfunction()

function(kraken_executable target)
  kraken_parse_arguments(${ARGN})
  add_executable(${target} ${arg_SOURCES})
  target_link_libraries(${target} PRIVATE kraken_options ${arg_DEPS} kraken_asio)
  kraken_set_speed(${target} ${speed})
endfunction()

# The library is named after the directory's path. It has every source file in and below the directory, except those that a deeper
# CMakeLists.txt builds.
function(kraken_directory)
  kraken_parse_arguments(${ARGN})
  file(GLOB_RECURSE sources RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *.cc)
  file(GLOB_RECURSE deeper RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CMakeLists.txt)
  list(REMOVE_ITEM deeper CMakeLists.txt)
  foreach(list IN LISTS deeper)
    cmake_path(GET list PARENT_PATH directory)
    list(FILTER sources EXCLUDE REGEX "^${directory}/")
  endforeach()
  list(REMOVE_ITEM sources ${arg_EXCEPT})
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  string(REPLACE "/" "_" name ${path})
  kraken_library(kraken_${name} ${speed} SOURCES ${sources} DEPS ${arg_DEPS})
endfunction()

# Adds each directory below <root> that has a CMakeLists.txt.
function(kraken_add_directories root)
  file(GLOB_RECURSE lists CONFIGURE_DEPENDS ${root}/*/CMakeLists.txt)
  foreach(list IN LISTS lists)
    cmake_path(GET list PARENT_PATH directory)
    add_subdirectory(${directory})
  endforeach()
endfunction()

# The messages of NAME.proto in the current folder.
function(kraken_protobuf target name)
  file(RELATIVE_PATH folder ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  set(generated ${CMAKE_BINARY_DIR}/generated)
  add_custom_command(
    OUTPUT ${generated}/${folder}/${name}.pb.cc ${generated}/${folder}/${name}.pb.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${generated}
    COMMAND protobuf::protoc --proto_path=${CMAKE_SOURCE_DIR} --cpp_out=${generated} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}.proto
    VERBATIM)
  # Generated code does not keep our warnings.
  add_library(${target} STATIC ${generated}/${folder}/${name}.pb.cc)
  add_dependencies(kraken_headers ${target})
  target_include_directories(${target} SYSTEM PUBLIC ${generated})
  target_compile_options(${target} PRIVATE -w $<$<BOOL:${KRAKEN_OPTIMISED}>:-O2>)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf-lite)
  if(KRAKEN_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=${KRAKEN_SANITIZE})
  endif()
endfunction()

# The version and commit (src/base/build_info.h), in a library of their own so that a new commit recompiles nothing else.
set(build_info ${CMAKE_BINARY_DIR}/generated/build_info.cc)
add_custom_target(kraken_build_info_source BYPRODUCTS ${build_info} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${build_info} -P ${CMAKE_SOURCE_DIR}/cmake/build_info.cmake)
add_library(kraken_build_info STATIC ${build_info})
target_link_libraries(kraken_build_info PRIVATE kraken_options)
