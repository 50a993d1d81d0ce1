kraken_library(kraken_storage_blob HOT
  SOURCES layout.cc ledger.cc midstate_log.cc piece_checks.cc store.cc syncer.cc upload.cc
  DEPS kraken_src_base kraken_src_core)
