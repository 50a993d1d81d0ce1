kraken_library(kraken_src_client
  SOURCES archive.cc directory.cc download.cc image_choice.cc layout.cc leftovers.cc registry.cc secrets.cc selection.cc target.cc transfer.cc upload.cc work_directory.cc
  DEPS kraken_src_artifact kraken_storage_backend kraken_http PkgConfig::re2)
