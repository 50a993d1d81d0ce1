# kraken_unit_test(<name> [DEFAULT] [PARSERS] [THREADS] [SEEDS] SOURCES ... DEPS ...): a GoogleTest program and the ctest of the same name.

set(KRAKEN_UNIT_SECONDS 300)
if(KRAKEN_SANITIZE)
  set(KRAKEN_UNIT_SECONDS 1800)
endif()
set(KRAKEN_TSAN_ENVIRONMENT "TSAN_OPTIONS=suppressions=${CMAKE_SOURCE_DIR}/tests/tsan.supp")

# kraken_tests_<label> builds the programs of the tests with that label, for the tiers of scripts/test.
foreach(label IN ITEMS default parsers asan tsan)
  add_custom_target(kraken_tests_${label})
endforeach()
add_custom_target(kraken_simulators)

function(kraken_label_test test program)
  set_property(TEST ${test} APPEND PROPERTY LABELS ${ARGN})
  foreach(label IN LISTS ARGN)
    add_dependencies(kraken_tests_${label} ${program})
  endforeach()
endfunction()

# DEFAULT   part of scripts/test without options
# PARSERS   tests parsers of network input, so CI also runs it under ASan and UBSan
# THREADS   crosses threads, so it also runs under ThreadSanitizer
# SEEDS     tries thousands of executions, which is too slow under a sanitizer
function(kraken_unit_test name)
  cmake_parse_arguments(arg "DEFAULT;PARSERS;THREADS;SEEDS" "" "SOURCES;DEPS" ${ARGN})
  set(speed TEST)
  if(arg_SEEDS)
    set(speed HOT)
  endif()
  kraken_executable(${name} ${speed} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS} kraken_unit_main GTest::gmock)
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${KRAKEN_UNIT_SECONDS} LABELS unit)
  if(arg_DEFAULT)
    kraken_label_test(${name} ${name} default)
  endif()
  if(arg_PARSERS)
    kraken_label_test(${name} ${name} parsers)
  endif()
  if(arg_THREADS)
    kraken_label_test(${name} ${name} tsan)
  endif()
  if(NOT arg_SEEDS)
    kraken_label_test(${name} ${name} asan)
  endif()
  if(KRAKEN_SANITIZE MATCHES "thread")
    set_tests_properties(${name} PROPERTIES ENVIRONMENT "${KRAKEN_TSAN_ENVIRONMENT}")
  endif()
endfunction()
