kraken_unit_test(unit_src_core PARSERS
  SOURCES base64_test.cc digest_name_test.cc digest_test.cc join_token_test.cc manifest_test.cc metainfo_test.cc midstates_test.cc name_formatter_test.cc names_test.cc peer_test.cc repository_pattern_test.cc torrent_info_test.cc
  DEPS kraken_src_core)
