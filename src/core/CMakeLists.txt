# Unoptimised vector intrinsics hash a few megabytes per second under a sanitizer.
kraken_library(kraken_src_core_lanes SOURCES sha256_lanes.cc DEPS kraken_src_base)
if(KRAKEN_SANITIZE)
  kraken_optimize(kraken_src_core_lanes ALWAYS)
endif()

kraken_library(kraken_src_core
  SOURCES base64.cc bitfield.cc bundle.cc digest.cc digest_name.cc join_token.cc json_shape.cc manifest.cc manifest_json.cc md5.cc metainfo.cc midstates.cc names.cc peer.cc repository_pattern.cc rsa_key.cc tag_version.cc torrent_info.cc zone.cc
  DEPS kraken_src_core_lanes kraken_src_base OpenSSL::Crypto ZLIB::ZLIB PkgConfig::libisal nlohmann_json::nlohmann_json)
# OpenSSL's newer interface hides the state of a hash (midstates.cc), and allocates for each (Digest::of).
target_compile_definitions(kraken_src_core PRIVATE OPENSSL_SUPPRESS_DEPRECATED)
