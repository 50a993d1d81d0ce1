kraken_library(kraken_src_content
  SOURCES failover.cc permit.cc sender.cc source.cc store.cc
  DEPS kraken_http kraken_src_net kraken_src_core kraken_src_base)
