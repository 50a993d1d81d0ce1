file(READ ${CMAKE_SOURCE_DIR}/packaging/install_agent.sh script)
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/generated/install_script.h @ONLY CONTENT [[
#pragma once
namespace kraken::node {
inline constexpr const char* kInstallScript = R"script(@script@)script";
}
]])
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/packaging/install_agent.sh)

kraken_library(kraken_src_node
  SOURCES
    admittance.cc background_jobs.cc copy_peer.cc external_services.cc health.cc install.cc listeners.cc liveness.cc membership.cc metadata.cc mirrors.cc node.cc
    origin_pieces.cc pause_relay.cc placement.cc raft_priority.cc runtime.cc servers.cc storage.cc swarm.cc
  DEPS
    kraken_config kraken_src_access kraken_src_admin kraken_src_agent kraken_src_backup kraken_src_blobs kraken_src_build_index kraken_src_console kraken_src_metadata kraken_src_migrations kraken_src_net
    kraken_src_origin kraken_src_p2p kraken_src_preheat kraken_src_proxy kraken_src_registry kraken_src_remotes kraken_src_ring kraken_src_tasks kraken_src_teams kraken_src_tracker
    kraken_consensus_group kraken_http kraken_storage_backend kraken_storage_blob kraken_storage_kv kraken_storage_kv_rocksdb kraken_src_hub_import)
