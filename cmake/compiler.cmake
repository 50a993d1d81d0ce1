# The compiler's settings. Every target of ours links kraken_options, which carries them.

# clang serves the sanitizers, the fuzzers and the arm64 packages, with GCC's standard library.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(NOT CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "Kraken needs GCC 16, but ${CMAKE_CXX_COMPILER} is version ${CMAKE_CXX_COMPILER_VERSION}. "
    "Delete ${CMAKE_BINARY_DIR} and set CXX to GCC 16, or run ./scripts/quickstart, which installs it.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Debug" FORCE)
endif()

option(CMAKE_UNITY_BUILD "Compile each library or program as one translation unit" ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
set(CMAKE_UNITY_BUILD_RELOCATABLE ON)

option(KRAKEN_QUICK "Release builds: compile sooner, for a binary that needs more CPU time" OFF)
option(KRAKEN_ASSERTIONS "Quick builds: turn on the standard library's assertions" OFF)
set(KRAKEN_SANITIZE "" CACHE STRING "Sanitizers to build with: address,undefined or thread")
option(KRAKEN_FUZZ "Build the fuzzers; needs clang and the address sanitizer" OFF)

# The optimiser takes most of the compile time, so each target states how much its speed matters:
#   TIGHT   inner loops that would make tests take minutes without optimisation
#   HOT     handles every byte, request or heartbeat
#   WARM    serves pushes and pulls; the default
#   COLD    runs rarely, such as commands and administration
#   TEST    a test program
set(KRAKEN_SPEEDS TIGHT HOT WARM COLD TEST)
set(KRAKEN_OPTIMISED OFF)
if(KRAKEN_FUZZ)
  set(KRAKEN_LEVELS 1 1 1 1 1)
elseif(NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  set(KRAKEN_LEVELS 1 0 0 0 0)
elseif(KRAKEN_QUICK)
  set(KRAKEN_LEVELS 1 g g g 0)
else()
  set(KRAKEN_LEVELS 2 2 2 s 0)
  set(KRAKEN_OPTIMISED ON)
endif()
option(KRAKEN_LTO "Optimised builds: optimise across libraries when linking" ON)
if(KRAKEN_OPTIMISED AND KRAKEN_LTO)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
endif()

# Assertions stay on in releases, and the checkout's path stays out of the binary.
set(CMAKE_CXX_FLAGS_DEBUG "-g1")
set(CMAKE_CXX_FLAGS_RELEASE "\"-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=\"")

add_library(kraken_options INTERFACE)
target_include_directories(kraken_options INTERFACE ${CMAKE_SOURCE_DIR})
target_include_directories(kraken_options SYSTEM INTERFACE ${CMAKE_BINARY_DIR}/generated)
target_compile_options(kraken_options INTERFACE
  -Wall -Wextra -Wpedantic -Wconversion -Wnon-virtual-dtor -Wold-style-cast
  -Woverloaded-virtual -Wcast-qual -Wimplicit-fallthrough -Wextra-semi -Winvalid-pch -Werror
  -fno-omit-frame-pointer -fstack-protector-strong -ffunction-sections)
target_link_options(kraken_options INTERFACE LINKER:-z,relro,-z,now,--gc-sections,--build-id)
target_link_libraries(kraken_options INTERFACE Threads::Threads fmt::fmt nlohmann_json::nlohmann_json Boost::headers)
# Asio and Beast are compiled once (src/net/asio_impl.cc, http/beast_impl.cc), not in every file that includes them.
target_compile_definitions(kraken_options INTERFACE
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED BOOST_BEAST_SEPARATE_COMPILATION SPDLOG_FMT_EXTERNAL
  $<$<BOOL:${CMAKE_UNITY_BUILD}>:KRAKEN_PRECOMPILE_PROJECT>)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  target_compile_options(kraken_options INTERFACE
    -Wshadow=local
    -Wno-subobject-linkage      # fires on the frame of each coroutine that uses a private type in a unity build
    -Wno-mismatched-new-delete  # fires inside Asio's allocator for frames
    -Wno-attributes=clang::
    -pipe -ffold-simple-inlines --param=ggc-min-heapsize=4000000)  # collecting garbage below 4 GB only costs time
else()
  # GCC's versions of these reject harmless code, such as `size += found ? 1 : 0`. The linter applies clang's to every file.
  target_compile_options(kraken_options INTERFACE -Wshadow -Wsign-conversion)
endif()

if(KRAKEN_OPTIMISED)
  target_compile_options(kraken_options INTERFACE -g1)
else()
  target_compile_definitions(kraken_options INTERFACE KRAKEN_MUTANTS)  # see consensus/raft/mutants.h
endif()
if(KRAKEN_SANITIZE OR (KRAKEN_QUICK AND KRAKEN_ASSERTIONS))
  target_compile_definitions(kraken_options INTERFACE _GLIBCXX_ASSERTIONS)
else()
  target_compile_definitions(kraken_options INTERFACE _GLIBCXX_NO_ASSERTIONS)  # they are on by default without optimisation
endif()

if(KRAKEN_SANITIZE)
  target_compile_options(kraken_options INTERFACE -fsanitize=${KRAKEN_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(kraken_options INTERFACE -fsanitize=${KRAKEN_SANITIZE})
  target_compile_definitions(kraken_options INTERFACE KRAKEN_SANITIZED=1)
endif()
if(KRAKEN_SANITIZE MATCHES "address" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Together these save a quarter of the compile time.
  file(RELATIVE_PATH ignored ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR}/cmake/sanitizer_ignore.txt)
  target_compile_options(kraken_options INTERFACE -fsanitize-address-outline-instrumentation -fsanitize-ignorelist=${ignored})
endif()
if(KRAKEN_SANITIZE MATCHES "thread")
  target_compile_definitions(kraken_options INTERFACE BOOST_ASIO_DISABLE_FENCED_BLOCK)
endif()

# GCC 16's standard library may be in no directory that the loader searches. Packages bring a copy (packaging/bundle.py).
if(NOT CMAKE_CROSSCOMPILING)
  separate_arguments(flags NATIVE_COMMAND "${CMAKE_CXX_FLAGS}")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${flags} -print-file-name=libstdc++.so OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH ${library} library)
  cmake_path(GET library PARENT_PATH directory)
  target_link_options(kraken_options INTERFACE LINKER:-rpath,${directory})
endif()

find_program(KRAKEN_CCACHE ccache)
if(KRAKEN_CCACHE)
  # Paths are hashed relative to the checkout, so that all clones on a machine share what one has compiled.
  # ccache shares a precompiled header only if it knows the compiler for GCC, and cannot tell that from the name `c++`.
  string(REPLACE GNU gcc type ${CMAKE_CXX_COMPILER_ID})
  string(TOLOWER ${type} type)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_COMPILERTYPE=${type} CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
    CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_DEPEND=1 ${KRAKEN_CCACHE})
endif()
