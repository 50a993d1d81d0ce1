#include "src/node/storage.h"

#include "consensus/group/identity.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/node/blobs/reading/reader.h"
#include "src/registry/oci/answers.h"

namespace kraken::node {

namespace {

constexpr const char* kOwnerFile = "cluster_id";  // in blobs.path

}  // namespace

Result<void> Storage::open() {
  blob::Options store;
  store.path = config_.blobs.path;
  store.uploads_path = config_.uploads_path();
  store.reserve_bytes = config_.blobs.reserve;
  store.sync = config_.blobs.sync;
  auto opened = blob::Store::open(std::move(store));
  if (!opened) return std::unexpected(std::move(opened).error());
  files = *std::move(opened);

  peers = std::make_unique<blobs::HttpPeers>(*runtime_.client, metadata_.ways(config_.origin.port));
  blobs::Options options;
  options.self = runtime_.label;
  options.max_replica = config_.hashring.max_replica;
  KR_TRY(options.piece_lengths, PieceLengths::make(config_.metainfogen.piece_lengths));
  options.threads = config_.threads.file_count();
  options.uploads_max = config_.blobs.uploads_max;
  options.backends = external_.backends.get();
  options.meter = std::bind_front(&teams::Quotas::meter, &metadata_.teams->quotas);
  options.upload_ttl = config_.blobs.upload_ttl;
  options.responds = [this](const std::string& label) { return metadata_.liveness->answers(label); };
  blobs = std::make_unique<blobs::Service>(std::move(options), membership_.ring(), *files, *metadata_.client, *peers,
                                           *runtime_.loops);
  blobs->add_workers(*runtime_.watching);
  registry_blobs = std::make_unique<proxy::ClusterBlobs>(*blobs, *metadata_.client, *runtime_.client, runtime_.label,
                                                         metadata_.ways(config_.proxy.port));
  upstream_lists = std::make_unique<blobs::UpstreamLists>(runtime_.workers, runtime_.jobs_loop->executor(),
                                                          config_.build_index.upstream_tag_ttl);
  if (external_.backends)
    backend_names = std::make_unique<blobs::BackendNames>(*external_.backends, *metadata_.client, *upstream_lists,
                                                          config_.build_index.write_through);
  manifests =
      std::make_unique<proxy::ClusterManifests>(*metadata_.client, manifest_reader(), *registry_blobs,
                                                config_.node.tags == registry::kTagsWithoutQuorum, backend_names.get());
  content = std::make_unique<content::Store>(metadata_.blocks, blobs->reader, *manifests);
  hub_importer = std::make_unique<hub::Importer>(
      hub::Importer::Deps{external_.backends.get(), *metadata_.client, *blobs, *content, manifest_reader(),
                          *runtime_.pool, *runtime_.client, std::bind_front(&Storage::nodes_before, this)},
      runtime_.workers, runtime_.jobs_loop->executor());
  if (external_.backends) {
    external_.backends->set_hub_catalog(*hub_importer);
    importer = std::make_unique<blobs::BackendImporter>(*external_.backends, *metadata_.client, *blobs, *upstream_lists,
                                                        *hub_importer, manifest_reader(), runtime_.workers,
                                                        *runtime_.jobs_loop, config_.build_index.upstream_tag_ttl);
    metadata_.client->set_importer(importer.get());
    misplaced_tags = std::make_unique<tasks::MisplacedTags>(*metadata_.client, *external_.backends);
    runtime_.watching->add(misplaced_tags->watch());
  }
  return {};
}

std::vector<ring::Address> Storage::nodes_before(const Digest& key) const {
  const ring::Addresses address_of = membership_.ring().addresses(config_.build_index.port);
  std::vector<ring::Address> nodes;
  for (const std::string& label : membership_.ring().get()->order(key.shard_id())) {
    if (label == runtime_.label) break;
    if (const auto address = address_of(label); address && metadata_.liveness->answers(label))
      nodes.push_back(*address);
  }
  return nodes;
}

metadata::ManifestReader Storage::manifest_reader() {
  return [this](const Repository& repository, Digest digest) {
    return content->read(content::Permit::for_repair(repository), digest, kManifestBytesMax);
  };
}

/// The owner file names the cluster and its number of quorum recoveries at the last full check. It keeps new or
/// rolled-back metadata from deleting blobs that it has no record of.
std::string Storage::owner_of_blobs() const {
  const auto loaded = group::load_identity(*metadata_.store);
  if (!loaded || !loaded->system) return {};
  const std::string cluster = loaded->system->cluster_id.hex();
  return loaded->recovery_epoch == 0 ? cluster : fmt::format("{} {}", cluster, loaded->recovery_epoch);
}

blobs::Orphans Storage::orphans() const {
  const std::string mine = owner_of_blobs();
  if (mine.empty()) return blobs::Orphans::kStay;
  const std::filesystem::path path = std::filesystem::path(config_.blobs.path) / kOwnerFile;
  const std::string cluster = mine.substr(0, mine.find(' '));
  std::error_code ec;
  const bool is_new = !std::filesystem::exists(path, ec);  // its blobs may predate a recovery
  if (ec || (is_new && !file::replace(path, cluster))) return blobs::Orphans::kStay;
  const auto bound = file::read_all(path, 1024);
  if (bound && *bound == mine) return blobs::Orphans::kGo;
  if (bound && bound->substr(0, bound->find(' ')) == cluster) return blobs::Orphans::kReturn;
  log::error("node.blobs_of_another_cluster",
             "path={} what=\"the blob store belongs to another cluster, so files without a record are kept; "
             "remove this file to allow their deletion\"",
             path.string());
  return blobs::Orphans::kStay;
}

void Storage::bind_blobs() const {
  const auto bound = file::replace(std::filesystem::path(config_.blobs.path) / kOwnerFile, owner_of_blobs());
  if (!bound) log::warn("node.bind_blobs", "error=\"{}\"", bound.error().to_string());  // the next round does it again
}

}  // namespace kraken::node
