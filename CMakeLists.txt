# Kraken: one binary, `kraken`, and the tests and benchmarks around it.
cmake_minimum_required(VERSION 3.25...4.4)
project(kraken VERSION 0.7.0 LANGUAGES CXX)

if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
  message(FATAL_ERROR "Kraken needs clang 19 (g++ 12 miscompiles coroutines with Boost 1.81). Run ./scripts/setup, then use a preset: cmake --preset release")
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(kraken)
include(unit_test)

enable_testing()

foreach(folder IN ITEMS config http storage/kv storage/backend storage/blob consensus/raft consensus/group)
  add_subdirectory(${folder})
endforeach()
kraken_add_directories(${CMAKE_SOURCE_DIR}/src)
add_subdirectory(tools)
if(TARGET GTest::gmock)
  add_subdirectory(bench)
  add_subdirectory(tests)
else()
  message(STATUS "GoogleTest is not installed, so tests and benchmarks are left out; see scripts/setup")
endif()

option(KRAKEN_UNITY "Compile several source files as one translation unit" ON)
include(precompiled)
if(KRAKEN_UNITY)
  include(unity)
endif()
include(install)
