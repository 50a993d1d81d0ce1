#pragma once
// This node's blob files, and the service that stores and finds blobs across nodes and backends.

#include <memory>
#include <string>

#include "src/node/blobs/backends/backend_importer.h"
#include "src/node/blobs/backends/backend_names.h"
#include "src/node/blobs/http_peers.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/scrubber.h"
#include "src/node/catalog/import/importer.h"
#include "src/node/metadata.h"
#include "src/node/servers/proxy/cluster_blobs.h"
#include "src/node/servers/proxy/cluster_manifests.h"
#include "src/node/upkeep/misplaced_tags.h"
#include "storage/blob/store.h"

namespace kraken::node {

class Storage {
 public:
  Storage(Runtime& runtime, Membership& membership, ExternalServices& external, Metadata& metadata)
      : runtime_(runtime), membership_(membership), external_(external), metadata_(metadata) {}
  Result<> open();

  /// For upkeep of the catalog. It also reads blocked manifests, so nothing may serve what it returns.
  metadata::ManifestReader manifest_reader();
  /// What the scrubber may do with files that have no record.
  blobs::Orphans orphans() const;
  /// Records that every file has been checked against the current metadata.
  void bind_blobs() const;

  std::unique_ptr<blob::Store> files;
  std::unique_ptr<blobs::HttpPeers> peers;
  std::unique_ptr<blobs::Service> blobs;
  std::unique_ptr<proxy::ClusterBlobs> registry_blobs;
  std::unique_ptr<blobs::UpstreamLists> upstream_lists;
  std::unique_ptr<blobs::BackendNames> backend_names;  // null without backends
  std::unique_ptr<proxy::ClusterManifests> manifests;
  std::unique_ptr<content::Store> content;
  std::unique_ptr<blobs::BackendImporter> importer;  // null without backends
  std::unique_ptr<hub::Importer> hub_importer;
  std::unique_ptr<tasks::MisplacedTags> misplaced_tags;  // null without backends

 private:
  std::vector<ring::Address> nodes_before(const Digest& key) const;
  std::string owner_of_blobs() const;

  Runtime& runtime_;
  Membership& membership_;
  ExternalServices& external_;
  Metadata& metadata_;
  const config::NodeConfig& config_ = runtime_.config;
};

}  // namespace kraken::node
