#pragma once
// This node's blob files, the service that stores and finds blobs across nodes and backends, the catalog, and the
// replication through which the catalog reaches other clusters.

#include <memory>
#include <string>

#include "src/node/blobs/peers.h"
#include "src/node/blobs/service.h"
#include "src/node/blobs/upkeep/scrubber.h"
#include "src/node/catalog/catalog.h"
#include "src/node/catalog/hub/importer.h"
#include "src/node/metadata.h"
#include "src/node/replication/endpoints.h"
#include "src/node/replication/missing_images.h"
#include "src/node/servers/proxy/cluster_blobs.h"
#include "src/node/servers/proxy/registry_catalog.h"
#include "src/node/upkeep/misplaced_tags.h"
#include "storage/blob/store.h"

namespace kraken::node {

class Storage {
 public:
  Storage(Runtime& runtime, peers::Membership& membership, ExternalServices& external, Metadata& metadata)
      : runtime_(runtime), membership_(membership), external_(external), metadata_(metadata) {}
  Result<> open();

  /// For upkeep of the catalog. It also reads blocked manifests, so nothing may serve what it returns.
  catalog::ManifestReader manifest_reader();
  /// What the scrubber may do with files that have no record.
  blobs::Orphans orphans() const;
  /// Records that every file has been checked against the current metadata.
  void bind_blobs() const;

  std::unique_ptr<blob::Store> files;
  std::unique_ptr<blobs::Peers> peers;
  std::unique_ptr<blobs::Service> blobs;
  std::unique_ptr<proxy::ClusterBlobs> registry_blobs;
  std::unique_ptr<catalog::Catalog> catalog;
  std::unique_ptr<proxy::RegistryCatalog> registry_catalog;
  std::unique_ptr<content::Store> content;
  std::unique_ptr<hub::Importer> hub_importer;
  std::unique_ptr<upkeep::MisplacedTags> misplaced_tags;
  std::unique_ptr<replication::Replication> replication;
  policy::Latest<replication::Endpoints> endpoints;

 private:
  net::Task<std::string> read_manifest(Repository repository, Digest digest);
  net::Task<Digest> ask_other_nodes(QualifiedTag name);
  Result<> open_catalog();
  Result<catalog::Policy> catalog_policy();
  std::vector<std::string> nodes_before(const Digest& key) const;
  std::string owner_of_blobs() const;

  Runtime& runtime_;
  peers::Membership& membership_;
  ExternalServices& external_;
  Metadata& metadata_;
  const config::NodeConfig& config_ = runtime_.config;
  policy::Latest<replication::Remotes> remotes_;
  std::unique_ptr<replication::MissingImages> missing_images_;
};

}  // namespace kraken::node
