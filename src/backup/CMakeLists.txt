kraken_library(kraken_src_backup
  SOURCES bucket_store.cc catalog_writer.cc content.cc create.cc damage.cc directory_store.cc drill.cc export.cc job.cc lease.cc list.cc location.cc part.cc prune.cc
    registry_links.cc repair.cc restore.cc resume.cc routes.cc service.cc state.cc stream.cc verify.cc
    backend_images.cc backend_survey.cc copies.cc dependencies.cc newer_value.cc permissions.cc pins.cc succession.cc
  DEPS kraken_src_access kraken_src_remotes kraken_src_tasks kraken_src_blobs kraken_src_metadata kraken_consensus_group kraken_storage_backend kraken_http kraken_src_net kraken_config
    kraken_src_migrations PkgConfig::re2 PkgConfig::libzstd nlohmann_json::nlohmann_json)
