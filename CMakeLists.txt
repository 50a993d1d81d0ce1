# Kraken: one binary, `kraken`, and the tests and benchmarks around it.
# The tree is the architecture: every folder is one static library (consensus/group has its formats in a second), and its DEPS are the edges that docs/design/architecture.md allows.
cmake_minimum_required(VERSION 3.25)
project(kraken VERSION 0.7.0 LANGUAGES CXX)

if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS 19)
  message(FATAL_ERROR "Kraken needs clang 19 (g++ 12 miscompiles coroutines with Boost 1.81). Run ./scripts/setup, then use a preset: cmake --preset release")
endif()

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(kraken)
include(unit_test)

enable_testing()

foreach(folder IN ITEMS
    src/base src/core src/ring config src/net http src/api
    consensus/raft storage/kv consensus/group src/metadata
    storage/backend storage/blob src/content src/blobs src/jobs src/tasks src/migrations src/p2p src/registry
    src/access src/remotes src/backup src/proxy src/origin src/tracker src/build_index src/unpack src/agent src/admin src/preheat src/teams src/console src/node
    src/artifact src/hub src/hub/import src/client src/deploy src/inspect src/offline_repair src/runtime src/doctor tools)
  add_subdirectory(${folder})
endforeach()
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
