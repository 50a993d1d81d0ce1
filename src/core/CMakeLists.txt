# Unoptimised vector intrinsics hash a few megabytes per second under a sanitizer.
kraken_library(kraken_src_core_lanes TIGHT SOURCES sha256_lanes.cc DEPS kraken_src_base)
target_compile_options(kraken_src_core_lanes PRIVATE -flax-vector-conversions)  # the intrinsics take any vector of their size

kraken_directory(HOT EXCEPT sha256_lanes.cc DEPS kraken_src_core_lanes kraken_src_base OpenSSL::Crypto ZLIB::ZLIB PkgConfig::libisal PkgConfig::murmurhash)
# OpenSSL's newer interface hides the state of a hash (midstates.cc), and allocates for each (Digest::of).
target_compile_definitions(kraken_src_core PRIVATE OPENSSL_SUPPRESS_DEPRECATED)
