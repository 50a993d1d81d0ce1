kraken_library(kraken_src_remotes
  SOURCES comparison.cc content.cc endpoint_client.cc endpoints.cc event.cc lane.cc missing_images.cc notifier.cc pull_events.cc referrers_tag.cc registry_target.cc remotes.cc replication.cc routes.cc server.cc stock_origins.cc stock_target.cc upload.cc waiting.cc
  DEPS kraken_src_tasks kraken_storage_backend kraken_src_blobs kraken_src_metadata kraken_http kraken_src_net kraken_src_core kraken_src_base kraken_config
    PkgConfig::re2 nlohmann_json::nlohmann_json)
