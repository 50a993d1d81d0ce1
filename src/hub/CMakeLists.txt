kraken_library(kraken_src_hub
  SOURCES clients.cc downloads.cc imports.cc listing.cc names.cc request.cc responses.cc revisions.cc routes.cc unverified_ranges.cc
  DEPS kraken_src_artifact kraken_src_registry kraken_http kraken_config)
