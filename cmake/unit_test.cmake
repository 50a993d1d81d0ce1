# kraken_unit_test(<name> [THREADS|MEASURES|SEEDS] SOURCES ... DEPS ...): a GoogleTest program and the ctest of the same name.

set(KRAKEN_UNIT_SECONDS 300)
if(KRAKEN_SANITIZE)
  set(KRAKEN_UNIT_SECONDS 1800)
endif()
set(KRAKEN_TSAN_ENVIRONMENT "TSAN_OPTIONS=suppressions=${CMAKE_SOURCE_DIR}/tests/tsan.supp")

# What a sanitizer build needs, without the rest.
add_custom_target(kraken_tests_asan)
add_custom_target(kraken_tests_tsan)
add_custom_target(kraken_simulators)

option(KRAKEN_UNIT_TESTS "Build all unit tests, fuzz replays and benchmark programs unasked, not only the tests that measure" ON)

# THREADS: the test crosses threads, so it runs under the thread sanitizer too. MEASURES: it weighs memory or time, which sanitizers change.
# SEEDS: it tries thousands of courses, which would take minutes with sanitizers: the release alone runs it. Of all others scripts/test --full
# builds none for the release.
function(kraken_unit_test name)
  cmake_parse_arguments(arg "THREADS;MEASURES;SEEDS" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE kraken_options ${arg_DEPS} kraken_unit_main GTest::gtest GTest::gmock)
  kraken_set_code(${name} tests)
  if(KRAKEN_LTO AND NOT arg_SEEDS)
    target_link_options(${name} PRIVATE -Wl,--lto-O0,--lto-CGO0)  # optimising the libraries again would take longer than the tests
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set(labels unit)
  if(arg_THREADS)
    list(APPEND labels tsan)
    add_dependencies(kraken_tests_tsan ${name})
  endif()
  if(arg_SEEDS)
    list(APPEND labels seeds)
    kraken_optimize(${name})
  elseif(NOT arg_MEASURES)
    list(APPEND labels sanitized)
    if(NOT KRAKEN_UNIT_TESTS)
      set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT ${KRAKEN_UNIT_SECONDS} LABELS "${labels}")
  if(KRAKEN_SANITIZE MATCHES "thread")
    set_tests_properties(${name} PROPERTIES ENVIRONMENT "${KRAKEN_TSAN_ENVIRONMENT}")
  endif()
  if(NOT arg_SEEDS)
    add_dependencies(kraken_tests_asan ${name})
  endif()
endfunction()
