#include "src/node/storage.h"

#include <algorithm>

#include "consensus/group/identity.h"
#include "src/api/uber.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/core/repository_pattern.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/reader.h"
#include "src/node/health/blob_disk_watch.h"
#include "src/node/upkeep/protection.h"
#include "src/registry/oci/answers.h"

namespace kraken::node {

namespace {

constexpr const char* kOwnerFile = "cluster_id";  // in blobs.path

Result<std::function<bool(const Repository&)>> matcher_of(const std::vector<std::string>& texts) {
  std::vector<RepositoryPattern> patterns;
  for (const std::string& text : texts) {
    KR_TRY(auto pattern, RepositoryPattern::parse(text));
    patterns.push_back(std::move(pattern));
  }
  return std::function<bool(const Repository&)>([patterns = std::move(patterns)](const Repository& repository) {
    return std::ranges::any_of(patterns, [&](const RepositoryPattern& pattern) { return pattern.matches(repository); });
  });
}

catalog::Backing backing_of(const backend::Backends& backends, const Repository& repository,
                            const std::optional<TagName>& tag) {
  const backend::Place* const blobs = backends.for_blobs(repository.str());
  const backend::Place* const tags = tag ? backends.for_tag(repository, *tag) : nullptr;
  return {.hides = blobs != nullptr || tags != nullptr,
          .writes = (blobs != nullptr && blobs->is_written) || (tags != nullptr && tags->is_written),
          .blobs = blobs == nullptr ? std::string_view() : std::string_view(blobs->name)};
}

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

  peers = std::make_unique<blobs::Peers>(metadata_.nodes);
  blobs::Options options;
  options.self = runtime_.label;
  options.max_replica = config_.hashring.max_replica;
  KR_TRY(options.piece_lengths, PieceLengths::make(config_.metainfogen.piece_lengths));
  options.threads = config_.threads.file_count();
  options.uploads_max = config_.blobs.uploads_max;
  options.backends = external_.backends.get();
  options.meter = std::bind_front(&teams::Quotas::meter, &metadata_.teams->quotas);
  options.upload_ttl = config_.blobs.upload_ttl;
  options.responds = [this](const std::string& label) { return metadata_.liveness->serves(label); };
  blobs = std::make_unique<blobs::Service>(std::move(options), membership_.ring(), *files, *metadata_.client, *peers,
                                           *runtime_.loops);
  blobs->add_workers(*runtime_.watching);
  runtime_.watching->add(health::watch_blob_disk(*files, *runtime_.pool, *metadata_.groups));
  registry_blobs = std::make_unique<proxy::ClusterBlobs>(*blobs, *metadata_.client, *runtime_.client, runtime_.label,
                                                         metadata_.ways(config_.proxy.port));
  return open_catalog();
}

Result<> Storage::open_catalog() {
  endpoints = metadata_.policy->derive<replication::Endpoints, config::NotifiedEndpoint, config::WebhookHost>(
      replication::Endpoints::from);
  remotes_ = metadata_.policy->derive<replication::Remotes, config::Remote>(
      [last = replication::Remotes()](const policy::Snapshot& now) mutable { return last = last.changed_to(now); });
  backend::Backends& backends = *external_.backends;
  const auto fetch_blob = [this](const Repository& repository, Digest digest) {
    return blobs->cache.restore(repository.str(), digest);
  };
  catalog::BackendAccess backend_access{backends,
                                        fetch_blob,
                                        runtime_.workers,
                                        runtime_.jobs_loop->executor(),
                                        config_.build_index.upstream_tag_ttl,
                                        std::bind_front(&Storage::ask_other_nodes, this)};
  KR_TRY(catalog::Policy rules, catalog_policy());
  catalog =
      std::make_unique<catalog::Catalog>(*metadata_.client, catalog::Bodies{manifest_reader(), registry_blobs.get()},
                                         std::move(rules), std::move(backend_access));
  registry_catalog = std::make_unique<proxy::RegistryCatalog>(*catalog);
  content = std::make_unique<content::Store>(metadata_.blocks, blobs->reader, *registry_catalog);
  replication = std::make_unique<replication::Replication>(replication::Lane::Options{}, remotes_,
                                                           replication::Content(*catalog, *content, *runtime_.pool),
                                                           *external_.client);
  missing_images_ = std::make_unique<replication::MissingImages>(replication::MissingImages::Options{}, *replication,
                                                                 *blobs, runtime_.workers, *runtime_.jobs_loop);
  hub_importer = std::make_unique<hub::Importer>(
      hub::Importer::Deps{external_.backends.get(), *metadata_.client, *blobs, *content, *catalog, *runtime_.pool,
                          metadata_.nodes, std::bind_front(&Storage::nodes_before, this)},
      runtime_.workers, runtime_.jobs_loop->executor());
  backends.set_hub_catalog(*hub_importer);
  misplaced_tags = std::make_unique<upkeep::MisplacedTags>(*metadata_.client, backends);
  runtime_.watching->add(misplaced_tags->watch());
  return {};
}

Result<catalog::Policy> Storage::catalog_policy() {
  catalog::Policy rules{.write_through = config_.build_index.write_through, .quotas = &metadata_.teams->quotas};
  if (config_.node.tags == registry::kTagsWithoutQuorum) rules.consistency = content::Consistency::kWithoutQuorum;
  KR_TRY(rules.sparse_indexes, matcher_of(config_.registry.sparse_indexes));
  rules.protects = [protection = metadata_.policy->derive<upkeep::Protection, config::ProtectRule>(
                        upkeep::Protection::from)](const Repository& repository, const std::optional<TagName>& tag) {
    return protection()->of(repository, tag);
  };
  rules.backing = std::bind_front(backing_of, std::cref(*external_.backends));
  rules.has_remotes = [this] { return !remotes_()->empty() || !endpoints()->empty(); };
  rules.remotes = [this](const catalog::Change& change) {
    std::vector<std::string> told = remotes_()->of(change);
    std::ranges::move(endpoints()->of(change), std::back_inserter(told));
    return told;
  };
  rules.from_remotes = [this](catalog::MissingImages missing) { return missing_images_->get(std::move(missing)); };
  rules.conflict = [this](const std::string& text) { external_.conflicts.add(text); };
  return rules;
}

std::vector<std::string> Storage::nodes_before(const Digest& key) const {
  std::vector<std::string> nodes;
  for (const std::string& label : membership_.ring().get()->order(key.shard_id())) {
    if (label == runtime_.label) break;
    if (metadata_.liveness->serves(label)) nodes.push_back(label);
  }
  return nodes;
}

catalog::ManifestReader Storage::manifest_reader() { return std::bind_front(&Storage::read_manifest, this); }

net::Task<std::string> Storage::read_manifest(Repository repository, Digest digest) {
  KR_CO_CHECK(co_await blobs->cache.fetch_manifest(repository, digest));
  co_return co_await content->read(content::Permit::for_repair(repository), digest, kManifestBytesMax);
}

/// A node that is asked in this way asks nobody else. If it has no access either, the upstream is taken to be down.
net::Task<Digest> Storage::ask_other_nodes(QualifiedTag name) {
  for (const peers::Member& member : metadata_.nodes.members()) {
    if (member.label == runtime_.label || !metadata_.liveness->serves(member.label)) continue;
    auto request = api::kBuildIndex.get_tag({.tag = {name}, .upstream = {true}});
    const auto reply = co_await metadata_.nodes.call(member.label, std::move(request));
    if (reply && TagTraits::parse(reply->traits).is_mirrored) co_return reply->body.digest;
    // A node that lacks the upstream also responds with 404, but blames nobody.
    if (!reply && (reply.error().blame != Blame::kNode || reply.error().code == Code::kCancelled))
      co_return std::unexpected(reply.error());
  }
  co_return fail(Code::kUnavailable, "no other node can look up {}", name.str());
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
