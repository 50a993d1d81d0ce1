# The libraries, all from Debian. docs/design/architecture.md says what each is for, and scripts/lib.sh lists their packages.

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
set(Boost_USE_STATIC_LIBS ON)
find_package(Boost 1.81 REQUIRED COMPONENTS url)

pkg_check_modules(murmurhash REQUIRED IMPORTED_TARGET libmurmurhash)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
foreach(library IN ITEMS jemalloc libisal libmariadb libnghttp2 libpsl libzstd re2 sqlite3)
  pkg_check_modules(${library} REQUIRED IMPORTED_TARGET ${library})
endforeach()
# Its -pthread does nothing with this C library, but a precompiled header made without it would be refused.
set_target_properties(PkgConfig::re2 PROPERTIES INTERFACE_COMPILE_OPTIONS "")

# The static library, because the shared one needs libxml2 and ICU, which would add 34 MB to every package.
find_library(KRAKEN_LIBARCHIVE libarchive.a REQUIRED)
add_library(kraken_libarchive INTERFACE)
target_link_libraries(kraken_libarchive INTERFACE ${KRAKEN_LIBARCHIVE} acl bz2 lz4 lzma PkgConfig::libzstd ZLIB::ZLIB)
