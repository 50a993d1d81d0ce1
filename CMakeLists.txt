# Kraken: one binary, `kraken`, and the tests and benchmarks around it.
cmake_minimum_required(VERSION 4.4)
project(kraken VERSION 0.8.0 LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(libraries)
include(compiler)
include(kraken)
include(unit_test)

enable_testing()

foreach(folder IN ITEMS tools config http storage/kv storage/backend storage/blob consensus/raft consensus/group)
  add_subdirectory(${folder})
endforeach()
kraken_add_directories(${CMAKE_SOURCE_DIR}/src)
if(TARGET GTest::gmock)
  # Link-time optimisation would take minutes for each test program, so such a build makes only those that are asked for.
  set(on_request "")
  if(CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    set(on_request EXCLUDE_FROM_ALL)
  endif()
  add_subdirectory(bench ${on_request})
  add_subdirectory(tests ${on_request})
else()
  message(STATUS "GoogleTest is not installed, so tests and benchmarks are left out; see scripts/setup")
endif()

include(install)
