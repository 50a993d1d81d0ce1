# Compiler settings, the libraries from Debian 12, and the functions that folders use (unit_test.cmake has a third):
#   kraken_directory([EXCEPT ...] DEPS ...)            the static library of a directory
#   kraken_library(<target> SOURCES ... DEPS ...)      a static library of some files
#   kraken_executable(<target> SOURCES ... DEPS ...)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -gline-tables-only")
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -gline-tables-only")
# For whoever wants to see it run, or to test a change: what is installed, packaged and measured is the release.
option(KRAKEN_QUICK "Release builds: compile and link sooner, for code that takes more of the processor" OFF)
if(KRAKEN_QUICK)
  set(CMAKE_CXX_FLAGS_RELEASE "-O1 -gline-tables-only")
endif()
set(KRAKEN_SANITIZE "" CACHE STRING "Sanitizers to build with: address,undefined or thread")

find_program(KRAKEN_CCACHE ccache)
if(KRAKEN_CCACHE)
  # A precompiled header counts by the sum beside it (kraken_precompiled below), not by its bytes, which name the build directory.
  # Depend mode spares each cache miss a run of the preprocessor.
  set(environment CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_PCH_EXTSUM=1 CCACHE_DEPEND=1)
  # Paths below the checkout are hashed relative to it, so that every clone on a machine shares what one has compiled.
  if(CMAKE_BINARY_DIR MATCHES "^${CMAKE_SOURCE_DIR}/")
    list(APPEND environment CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1)
  endif()
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env ${environment} ${KRAKEN_CCACHE})
endif()

# Keeps the checkout's path out of the binary. Not a target option: those go into the precompiled header's checksum.
string(APPEND CMAKE_CXX_FLAGS_RELEASE " \"-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=\"")

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(ZLIB REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(GTest QUIET)
find_package(yaml-cpp REQUIRED)
find_package(pugixml REQUIRED)
find_package(CLI11 REQUIRED)
find_package(Protobuf REQUIRED)
find_package(RocksDB REQUIRED)
pkg_check_modules(murmurhash REQUIRED IMPORTED_TARGET libmurmurhash)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(libisal REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(re2 REQUIRED IMPORTED_TARGET re2)
# Its -pthread does nothing with this C library, but a precompiled header made without it would be refused.
set_target_properties(PkgConfig::re2 PROPERTIES INTERFACE_COMPILE_OPTIONS "")
pkg_check_modules(libzstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(libnghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_check_modules(libpsl REQUIRED IMPORTED_TARGET libpsl)
pkg_check_modules(libmariadb REQUIRED IMPORTED_TARGET libmariadb)
pkg_check_modules(sqlite3 REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET jemalloc)
set(Boost_USE_STATIC_LIBS ON)
find_package(Boost 1.81 REQUIRED COMPONENTS url)

add_library(kraken_options INTERFACE)
target_include_directories(kraken_options INTERFACE ${CMAKE_SOURCE_DIR})
target_include_directories(kraken_options SYSTEM INTERFACE ${CMAKE_BINARY_DIR}/generated)
target_compile_options(kraken_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wnon-virtual-dtor -Wold-style-cast
  -Woverloaded-virtual -Wcast-qual -Wimplicit-fallthrough -Wextra-semi -Werror
  -fno-omit-frame-pointer -fstack-protector-strong)
target_compile_definitions(kraken_options INTERFACE
  $<$<CONFIG:Release>:_FORTIFY_SOURCE=2> SPDLOG_FMT_EXTERNAL)
target_link_options(kraken_options INTERFACE -fuse-ld=lld -Wl,-z,relro,-z,now -Wl,--gc-sections)
target_compile_options(kraken_options INTERFACE -ffunction-sections)
target_link_libraries(kraken_options INTERFACE Threads::Threads fmt::fmt)

option(KRAKEN_ASSERTIONS "Quick builds: turn on the standard library's assertions" OFF)
if(KRAKEN_QUICK AND KRAKEN_ASSERTIONS)
  target_compile_definitions(kraken_options INTERFACE _GLIBCXX_ASSERTIONS)
endif()

if(KRAKEN_SANITIZE)
  target_compile_options(kraken_options INTERFACE -fsanitize=${KRAKEN_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(kraken_options INTERFACE -fsanitize=${KRAKEN_SANITIZE})
  target_compile_definitions(kraken_options INTERFACE _GLIBCXX_ASSERTIONS KRAKEN_SANITIZED=1)
  if(KRAKEN_SANITIZE MATCHES "address")
    # Together these save a quarter of the compile time.
    file(RELATIVE_PATH ignored ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR}/cmake/sanitizer_ignore.txt)
    target_compile_options(kraken_options INTERFACE -fsanitize-address-outline-instrumentation -fsanitize-ignorelist=${ignored})
  endif()
  if(KRAKEN_SANITIZE MATCHES "thread")
    target_compile_definitions(kraken_options INTERFACE BOOST_ASIO_DISABLE_FENCED_BLOCK)
  endif()
endif()

# Asio and Beast are compiled once (src/net/asio_impl.cc, http/beast_impl.cc), not in every file that includes them.
add_library(kraken_asio INTERFACE)
target_compile_definitions(kraken_asio INTERFACE
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED
  BOOST_BEAST_SEPARATE_COMPILATION)
target_link_libraries(kraken_asio INTERFACE Boost::headers OpenSSL::SSL OpenSSL::Crypto)

# The target's sources as absolute paths.
function(kraken_sources_of target result)
  get_target_property(directory ${target} SOURCE_DIR)
  get_target_property(sources ${target} SOURCES)
  set(paths "")
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${directory} NORMALIZE)
    list(APPEND paths ${source})
  endforeach()
  set(${result} ${paths} PARENT_SCOPE)
endfunction()

# A target's KRAKEN_CODE selects its precompiled header (precompiled.cmake) and its KRAKEN_OPTIONS_<code>:
#   product   optimised as the build type says
#   cold      runs rarely, so compile time matters more than speed
#   tests     GoogleTest programs
function(kraken_set_code target code)
  set_property(GLOBAL APPEND PROPERTY KRAKEN_TARGETS ${target})
  set_target_properties(${target} PROPERTIES KRAKEN_CODE ${code})
endfunction()

if(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(KRAKEN_OPTIONS_tests -O0 -U_FORTIFY_SOURCE)
  set(KRAKEN_OPTIONS_cold -Oz)
endif()
if(KRAKEN_QUICK)
  set(KRAKEN_OPTIONS_cold ${KRAKEN_OPTIONS_tests})
endif()
# The optimiser takes two thirds of the compile time. The quick build runs it only on what handles every byte, request or heartbeat.
set(KRAKEN_QUICK_OPTIMISES "^kraken_(http|consensus_.*|storage_(kv.*|blob)|src_(base|core.*|net|node_metadata_state|node_tracker_handout|p2p_swarm))$")

# For what does so much in its tests that a build without optimisation would take minutes over seconds. With sanitizers the compiler would take
# longer than it saves: there the tests do less, or the target is small and says ALWAYS.
function(kraken_optimize target)
  if(KRAKEN_SANITIZE AND NOT "ALWAYS" IN_LIST ARGN)
    return()
  endif()
  target_compile_options(${target} PRIVATE -O1)
  if(KRAKEN_LTO)
    target_link_options(${target} PRIVATE -Wl,--lto-O0,--lto-CGO1)
  endif()
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    set_target_properties(${target} PROPERTIES KRAKEN_CODE product)
  else()
    set_target_properties(${target} PROPERTIES KRAKEN_CODE "")  # no precompiled header is optimised
  endif()
endfunction()

# The optimised release uses ThinLTO. Its libraries hold only bitcode, so machine code is generated once, and only for what a program calls.
set(KRAKEN_LTO OFF)
set(KRAKEN_PGO use CACHE STRING "Release builds: use the recorded profile, or record one")
set(KRAKEN_PROFILE ${CMAKE_SOURCE_DIR}/cmake/kraken.profdata)
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KRAKEN_SANITIZE AND NOT KRAKEN_QUICK)
  set(KRAKEN_LTO ON)
  # An older archiver cannot read this compiler's bitcode. CMake may have cached one for the quickstart, which does not install LLVM's tools.
  string(REGEX MATCH "^[0-9]+" llvm_version ${CMAKE_CXX_COMPILER_VERSION})
  find_program(KRAKEN_LLVM_AR llvm-ar-${llvm_version} REQUIRED)
  find_program(KRAKEN_LLVM_RANLIB llvm-ranlib-${llvm_version} REQUIRED)
  set(CMAKE_AR ${KRAKEN_LLVM_AR})
  set(CMAKE_RANLIB ${KRAKEN_LLVM_RANLIB})
  target_link_options(kraken_options INTERFACE -flto=thin -Wl,--thinlto-cache-dir=${CMAKE_BINARY_DIR}/generated/thinlto,--thinlto-jobs=all)
  # The profile (scripts/pgo) names private functions by their file, without its directory: see unity.py.
  set(KRAKEN_RELEASE_OPTIONS -flto=thin "SHELL:-mllvm -static-func-full-module-prefix=false")
  if(KRAKEN_PGO STREQUAL "record")
    list(APPEND KRAKEN_RELEASE_OPTIONS -fprofile-generate)
    # Counters are placed before the link, so optimising there would not change the profile.
    target_link_options(kraken_options INTERFACE -fprofile-generate -Wl,--lto-O0,--lto-CGO0)
  else()
    # A relative path, so that clones share a compiler cache. Functions that changed since the recording are compiled without it.
    file(RELATIVE_PATH profile ${CMAKE_BINARY_DIR} ${KRAKEN_PROFILE})
    list(APPEND KRAKEN_RELEASE_OPTIONS -fprofile-use=${profile} -Wno-profile-instr-unprofiled -Wno-profile-instr-out-of-date -Wno-backend-plugin)
  endif()
endif()

if(NOT KRAKEN_LTO)
  target_compile_definitions(kraken_options INTERFACE KRAKEN_MUTANTS)  # see consensus/raft/mutants.h
endif()

function(kraken_library target)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
  add_library(${target} STATIC ${arg_SOURCES})
  target_link_libraries(${target} PUBLIC kraken_options ${arg_DEPS})
  set(code product)
  if(KRAKEN_QUICK AND NOT target MATCHES "${KRAKEN_QUICK_OPTIMISES}")
    set(code cold)
  elseif(KRAKEN_QUICK AND NOT target MATCHES "_memory$")
    set_property(GLOBAL APPEND PROPERTY KRAKEN_OPTIMISED_OBJECTS $<TARGET_OBJECTS:${target}>)
  # LTO optimises everything a second time, which is worth it only for code that serves pushes and pulls.
  elseif(KRAKEN_LTO AND target MATCHES "^kraken_(tools|config|src_agent_unpack|src_node_(backup|catalog_import|health|offline|preheat|servers_admin|servers_console))$")
    set(code cold)
  elseif(KRAKEN_LTO AND target MATCHES "^kraken_(swarm_sim|tests_.*)$")
    target_compile_options(${target} PRIVATE -O1)
  elseif(KRAKEN_LTO)
    target_compile_options(${target} PRIVATE ${KRAKEN_RELEASE_OPTIONS})
    set_property(SOURCE ${arg_SOURCES} APPEND PROPERTY OBJECT_DEPENDS ${KRAKEN_PROFILE})
    set_property(GLOBAL APPEND PROPERTY KRAKEN_OPTIMISED_OBJECTS $<TARGET_OBJECTS:${target}>)
  endif()
  kraken_set_code(${target} ${code})
endfunction()

# The library is named after the directory's path. It has every source file in and below the directory, except those that a deeper
# CMakeLists.txt builds.
function(kraken_directory)
  cmake_parse_arguments(arg "" "" "EXCEPT;DEPS" ${ARGN})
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
  kraken_library(kraken_${name} SOURCES ${sources} DEPS ${arg_DEPS})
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
  target_include_directories(${target} SYSTEM PUBLIC ${generated})
  target_compile_options(${target} PRIVATE -w)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf-lite)
  if(KRAKEN_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=${KRAKEN_SANITIZE})
  endif()
endfunction()

function(kraken_executable target)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${target} ${arg_SOURCES})
  target_link_libraries(${target} PRIVATE kraken_options ${arg_DEPS})
  if(KRAKEN_QUICK)
    kraken_set_code(${target} cold)
  else()
    kraken_set_code(${target} product)
  endif()
endfunction()

# The version and commit (src/base/build_info.h), in a library of their own so that a new commit recompiles nothing else.
set(build_info ${CMAKE_BINARY_DIR}/generated/build_info.cc)
add_custom_target(kraken_build_info_source BYPRODUCTS ${build_info} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${build_info} -P ${CMAKE_SOURCE_DIR}/cmake/build_info.cmake)
add_library(kraken_build_info STATIC ${build_info})
target_link_libraries(kraken_build_info PRIVATE kraken_options)
