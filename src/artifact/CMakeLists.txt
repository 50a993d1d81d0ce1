kraken_library(kraken_src_artifact
  SOURCES files.cc
  DEPS kraken_src_core)
