#include "src/node/node.h"

#include <algorithm>
#include <thread>

#include "config/shared_secret.h"
#include "consensus/group/identity.h"
#include "src/admin/inspect.h"
#include "src/admin/outlook.h"
#include "src/admin/problems.h"
#include "src/admin/rights.h"
#include "src/admin/status.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/core/repository_pattern.h"
#include "src/node/impl.h"
#include "src/node/placement.h"
#include "src/registry/answers.h"
#include "src/tasks/protection.h"
#include "storage/kv/disk_guard.h"
#include "storage/kv/rocksdb/open.h"

namespace kraken::node {
namespace {

constexpr const char* kOwnerFile = "cluster_id";  // in blobs.path

/// What may change while the node runs.
void set_limits(p2p::SchedulerOptions& options, const config::Scheduler& scheduler) {
  options.handshake_timeout = scheduler.conn.handshake_timeout;
  options.seeder_tti = scheduler.seeder_tti;
  options.swarm.connections_max = scheduler.connstate.max_open_conn;
  if (!scheduler.conn.bandwidth.enable) return;
  options.egress_bytes_per_second = scheduler.conn.bandwidth.egress_bits_per_sec / 8;
  options.ingress_bytes_per_second = scheduler.conn.bandwidth.ingress_bits_per_sec / 8;
  options.torrent_egress_bytes_per_second = scheduler.conn.bandwidth.torrent_egress_bits_per_sec / 8;
  options.torrent_ingress_bytes_per_second = scheduler.conn.bandwidth.torrent_ingress_bits_per_sec / 8;
}

}  // namespace

void Observers::peers_changed(metadata::ShardId shard, std::span<const metadata::state::NamedPeer> peers, Duration now) {
  feed_.peers_changed(shard, peers, now);
}

void Observers::tasks_added(metadata::ShardId shard) {
  if (tasks::Executor* executor = executor_.load(); executor != nullptr) executor->wake(shard);
  if (remotes::Notifier* notifier = notifier_.load(); notifier != nullptr) notifier->wake(shard);
}

void Observers::restored(metadata::ShardId shard, const kv::View& view) {
  feed_.restored(shard, view);
  if (shard == group::kSystemShard) settings.notify();
}

Liveness::Seen Liveness::seen(const std::string& label) {
  if (label == self_) return Seen::kAnswers;
  const MonotonicTime now = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  if (now - looked_ >= kKeep) {
    seen_.clear();
    for (const group::PeerStatus& peer : groups_.peers()) {
      const bool is_silent = peer.up && peer.heard > kSilence;
      seen_[peer.label] = is_silent ? Seen::kSilent : peer.up || !peer.way.empty() ? Seen::kAnswers : Seen::kDown;
    }
    looked_ = now;
  }
  const auto it = seen_.find(label);
  return it == seen_.end() ? Seen::kDown : it->second;
}

Node::Impl::Impl(config::NodeConfig configuration)
    : config_(std::move(configuration)), started_(system_clock().monotonic()) {}

Node::Impl::~Impl() { stop(); }

Result<void> Node::Impl::open() {
  KR_CHECK(config::check(config_));
  KR_TRY(label_, config::own_label(config_, config::host_identity()));
  KR_TRY(members_, config::members(config_));
  KR_TRY(ring::Ring ring, ring_of(config_));
  ring_.set(std::move(ring));
  for (const config::Member& member : members_)
    if (member.label == label_) ring_.found(label_, member.host);
  KR_TRY(shards_, metadata::Shards::make(config_.raft.shards));
  loops_ = std::make_unique<net::Loops>(config_.threads.loop_count());
  pool_ = std::make_unique<net::FilePool>(config_.threads.file_count(), config_.threads.files_queue);
  KR_TRY(certificates_, net::Certificates::open(config_.tls, "node"));
  KR_CHECK(check_identity());
  if (config_.access.is_on()) {
    KR_TRY(gate_, access::Gate::open(config_.access, certificates_, *pool_));
  }
  KR_CHECK(find_addresses());
  watching_->spawn("node.certificates", certificates_->watch(*pool_));
  if (gate_) watching_->spawn("node.access", gate_->watch(*pool_));
  KR_CHECK(open_store());
  KR_CHECK(open_groups());
  KR_CHECK(open_blobs());
  make_roles();
  shared_settings_ = std::make_unique<SharedSettings>(*metadata_);
  KR_TRY(const std::string shared_secret, config::shared_secret());
  joining_ = std::make_unique<access::Joining>(access::Joining::Options{.folder = config_.tls.dir, .shared_secret = shared_secret, .node_addresses = [this] { return node_addresses(); }},
                                               certificates_, *shared_settings_, *pool_, loops_->at(0).executor());
  KR_TRY(auto rules, tasks::RetentionRules::make(config_.retention));
  retention_ = std::make_unique<tasks::Retention>(tasks::Retention::Options{}, std::move(rules), *metadata_, *tasks_loop_);
  upgrade_walk_ = std::make_unique<tasks::UpgradeWalk>(
      tasks::UpgradeWalk::Options{}, *metadata_, manifest_reader(), *tasks_loop_);
  make_servers();
  return {};
}

/// The other nodes know this one by its certificate.
Result<void> Node::Impl::check_identity() const {
  const std::string identity = certificates_->identity();
  if (identity.ends_with("/node/" + label_) || (config_.tls.server.disabled && identity.empty())) return {};
  if (identity.empty() && (certificates_->server() == nullptr || net::is_loopback(config_.node.host))) return {};
  return fail(Code::kInvalidArgument,
              "certificate {} {}, but this node is {}; run `kraken cert issue node --label {} --host {}`",
              config_.tls.with_files_of("node").server.cert.path, identity.empty() ? "has no node identity" : "belongs to " + identity, label_, label_,
              config_.node.host);
}

Result<void> Node::Impl::find_addresses() {
  own_address_ = std::make_unique<net::OwnAddress>(address_options(config_, members_));
  KR_CHECK(net::block_on(loops_->at(0).executor(), own_address_->look()));
  watching_ = std::make_unique<net::Scope>(loops_->at(0).executor());
  watching_->spawn("node.own_address", own_address_->watch(own_address_->told(), [](const net::ToldAddress&) -> net::Task<void> { co_return Result<>{}; }));
  return {};
}

Result<void> Node::Impl::open_store() {
  KR_CHECK(file::make_folders(config_.metadata.path));
  kv::DiskGuard guard({.folder = config_.metadata.path, .reserve_bytes = config_.metadata.reserve, .ballast_bytes = config_.metadata.ballast});
  KR_CHECK(guard.make_room());
  kv::RocksOptions options;
  options.block_cache_bytes = config_.metadata.block_cache;
  options.check_tables = config_.metadata.check_tables;
  options.write_buffers_bytes = config_.metadata.write_buffers;
  auto opened = kv::open_rocksdb(config_.metadata.path, options);
  if (!opened) return std::unexpected(std::move(opened).error());
  store_ = *std::move(opened);
  return {};
}

Result<void> Node::Impl::open_groups() {
  peer_index_ = std::make_unique<tracker::PeerIndex>([this] {
    tracker::PeerIndexOptions options = tracker::index_options(shards_);
    options.seed_ttl = config_.tracker.peerstore.local.ttl;
    return options;
  }());
  peer_feed_ = std::make_unique<tracker::PeerFeed>(*peer_index_);
  observers_ = std::make_unique<Observers>(*peer_feed_);
  machine_ = std::make_unique<metadata::Machine>(shards_, observers_.get());

  group::NodeOptions options;
  options.label = label_;
  options.members = group_members(config_, members_);
  options.shards = static_cast<std::uint16_t>(config_.raft.shards);
  options.cluster_token = config_.cluster.token;
  options.certificates = certificates_;
  options.listen = &own_address_->listen();
  options.listen_port = config_.raft.port;
  options.folder = config_.metadata.path;
  options.order = [hash = hash_of(config_)](std::span<const group::Member> members, std::string_view key) {
    return order_members(members, key, hash);
  };
  options.records_follow = true;  // Repair reports its shards
  options.timings.beat = config_.raft.beat;
  options.timings.election_min = config_.raft.election_min;
  options.timings.election_max = config_.raft.election_max;
  options.timings.disk_stall = config_.raft.disk_stall;
  options.timings.disk_dead = config_.raft.disk_dead;
  options.timings.digests = config_.raft.digests;
  options.timings.adopt_after = config_.raft.adopt_after;
  options.replace = config_.raft.replace;
  options.limits.disk_reserve_bytes = config_.metadata.reserve;
  options.limits.ballast_bytes = config_.metadata.ballast;
  options.limits.log_keep_bytes = config_.raft.log_keep_bytes;
  options.limits.log_max_bytes = config_.raft.log_max_bytes;
  options.limits.log_max_node_bytes = config_.raft.log_max_node_bytes;
  options.limits.snapshot_rate = config_.raft.snapshot_rate;
  auto opened = group::Node::open(std::move(options), *machine_, *store_);
  if (!opened) return std::unexpected(std::move(opened).error());
  groups_ = *std::move(opened);
  groups_->on_leadership([this](kv::ShardId shard, bool leads) {
    if (shard != group::kSystemShard && tasks_started_) tell_leadership(shard, leads);
  });
  groups_->on_address([this](const std::string& label, const std::string& host) { ring_.found(label, host); });
  groups_->on_ring([this](std::shared_ptr<const group::AdoptedRing> adopted) { adopt(*adopted); });
  adopt(*groups_->ring());
  KR_TRY(incarnation_, admin::node_incarnation(*store_));
  liveness_ = std::make_unique<Liveness>(*groups_, label_);
  port_ = std::make_unique<metadata::GroupPort>(*groups_);
  metadata::ClientOptions reads;
  reads.version = [this] { return groups_->ring()->version; };
  reads.members_only = config_.access.is_on();
  reads.hold = config_.gc.hold;
  reads.grace = config_.gc.grace;
  reads.clock = &system_clock();
  reads.references_lost = [this] {
    const auto identity = group::load_identity(*store_);
    return !identity || identity->recovery_epoch > 0;
  };
  std::vector<RepositoryPattern> sparse;
  for (const std::string& pattern : config_.registry.sparse_indexes) {
    KR_TRY(auto parsed, RepositoryPattern::parse(pattern));
    sparse.push_back(std::move(parsed));
  }
  reads.sparse_indexes = [sparse = std::move(sparse)](const Repository& repository) {
    return std::ranges::any_of(sparse, [&](const RepositoryPattern& pattern) { return pattern.matches(repository); });
  };
  KR_TRY(tasks::Protection protection, tasks::Protection::make(config_.protect));
  if (!protection.empty()) {
    reads.protects = [protection = std::move(protection)](const Repository& repository, const std::optional<TagName>& tag) {
      return protection.of(repository, tag);
    };
  }
  http::ClientLimits within;
  within.certificates = certificates_;
  client_ = std::make_unique<http::Client>(*pool_, std::move(within));
  outside_ = std::make_unique<http::Client>(*pool_, http::outbound());
  if (auto backends = backend::Backends::make(config_, *outside_, *pool_); !backends.empty()) {
    backends_ = std::make_unique<const backend::Backends>(std::move(backends));
    for (const auto& place : backends_->places())
      if (place->purges) reads.purged_backends.push_back(place->name);
    reads.backing = [this](const Repository& repository, const std::optional<TagName>& tag) {
      const backend::Place* const blobs = backends_->for_blobs(repository.str());
      const backend::Place* const tags = tag ? backends_->for_tag(repository, *tag) : nullptr;
      return metadata::ClientOptions::Backing{.hides = blobs != nullptr || tags != nullptr,
                                              .writes = (blobs != nullptr && blobs->is_written) || (tags != nullptr && tags->is_written),
                                              .blobs = blobs == nullptr ? std::string_view() : blobs->name};
    };
  }
  remotes_ = std::make_unique<const remotes::Remotes>(config_);
  endpoints_ = std::make_unique<const remotes::Endpoints>(config_.notifications.endpoints);
  if (!remotes_->empty() || !endpoints_->empty()) {
    reads.remotes = [this](const metadata::Change& change) {
      std::vector<std::string> told = remotes_->of(change);
      if (metadata_->keeps_versions()) std::ranges::move(endpoints_->of(change, metadata_->records_origins()), std::back_inserter(told));
      return told;
    };
  }
  if (!remotes_->empty()) reads.from_remotes = [this](metadata::MissingImages missing) { return missing_images_->get(std::move(missing)); };
  reads.cluster = [this] { return cluster_id(); };
  reads.conflict = [this](std::string words) { conflicts_.add(std::move(words)); };
  metadata_ = std::make_unique<metadata::Client>(*port_, shards_, std::move(reads));
  if (backends_) backend_names_ = std::make_unique<blobs::BackendNames>(*backends_, *metadata_, config_.build_index.write_through);
  return {};
}

Result<void> Node::Impl::open_blobs() {
  blob::Options store;
  store.path = config_.blobs.path;
  store.uploads_path = config_.uploads_path();
  store.reserve_bytes = config_.blobs.reserve;
  store.sync = config_.blobs.sync;
  auto opened = blob::Store::open(std::move(store));
  if (!opened) return std::unexpected(std::move(opened).error());
  blob_store_ = *std::move(opened);

  blob_peers_ = std::make_unique<blobs::HttpPeers>(*client_, ways(config_.origin.port));
  blobs::Options options;
  options.self = label_;
  options.max_replica = config_.hashring.max_replica;
  KR_TRY(options.piece_lengths, PieceLengths::make(config_.metainfogen.piece_lengths));
  if (config_.metainfogen.piece_lengths == config::NodeConfig().metainfogen.piece_lengths) {
    constexpr std::uint64_t kMiB = 1 << 20, kGiB = 1 << 30;
    KR_TRY(const auto version_2, PieceLengths::make({{0, 4 * kMiB}, {16 * kMiB, kMiB}, {4 * kGiB, 4 * kMiB}, {20 * kGiB, 32 * kMiB}}));
    options.earlier_piece_lengths = {PieceLengths(), version_2};
  }
  options.uploads_max = config_.blobs.uploads_max;
  options.backends = backends_.get();
  options.upload_ttl = config_.blobs.upload_ttl;
  blobs_ = std::make_unique<blobs::Service>(std::move(options), ring_, *blob_store_, *metadata_, *blob_peers_, *loops_);
  return {};
}

void Node::Impl::make_repair() {
  tasks::RepairOptions repair;
  repair.copies_max = config_.repair.copies_max;
  repair.bytes_per_second = config_.repair.bytes_per_second;
  repair.records_per_second = config_.repair.records_per_second;
  repair.interval = config_.repair.interval;
  repair_ = std::make_unique<tasks::Repair>(repair, *metadata_, *blobs_, loops_->next(),
                                            [this](kv::ShardId shard, std::uint64_t epoch) { return report_satisfied(shard, epoch); });
  blobs::ScrubberOptions scrub;
  scrub.interval = config_.blobs.scrub_interval;
  scrub.records_per_second = config_.blobs.scrub_records_per_second;
  scrub.orphans = [this] { return orphans(); };
  scrub.returned = [this] { bind_blobs(); };
  scrubber_ = std::make_unique<blobs::Scrubber>(std::move(scrub), *metadata_, *blobs_, *blob_store_, *pool_, loops_->next());
  const auto& eviction = config_.blobs.eviction;
  if (backends_ == nullptr || eviction.disabled) return;
  evictor_ = std::make_unique<blobs::Evictor>(
      blobs::EvictorOptions{.above = eviction.above,
                            .down_to = eviction.down_to,
                            .idle = eviction.idle,
                            .interval = eviction.interval,
                            .space = [path = config_.blobs.path] { return file::disk_space(path); }},
      *blobs_, *blob_store_, *pool_, loops_->next());
}

std::string Node::Impl::cluster_id() const {
  const std::scoped_lock lock(cluster_id_mutex_);
  if (!cluster_id_.empty()) return cluster_id_;
  if (const auto loaded = group::load_identity(*store_); loaded && loaded->system)
    cluster_id_ = loaded->system->cluster_id.hex();
  return cluster_id_;
}

/// A file beside the blobs says whose they are: the cluster, and how many lost quorums it had recovered from when every file here last had a
/// record or went. Metadata that began anew over old blobs must not empty their folder, nor must one that lost its latest records.
std::string Node::Impl::owner_of_blobs() const {
  const auto loaded = group::load_identity(*store_);
  if (!loaded || !loaded->system) return {};
  const std::string cluster = loaded->system->cluster_id.hex();
  return loaded->recovery_epoch == 0 ? cluster : fmt::format("{} {}", cluster, loaded->recovery_epoch);
}

blobs::Orphans Node::Impl::orphans() const {
  const std::string mine = owner_of_blobs();
  if (mine.empty()) return blobs::Orphans::kStay;
  const std::filesystem::path path = std::filesystem::path(config_.blobs.path) / kOwnerFile;
  const std::string cluster = mine.substr(0, mine.find(' '));
  std::error_code ec;
  const bool is_new = !std::filesystem::exists(path, ec);  // begins as if no quorum was ever lost: what was may be from before
  if (ec || (is_new && !file::replace(path, cluster))) return blobs::Orphans::kStay;
  const auto bound = file::read_all(path, 1024);
  if (bound && *bound == mine) return blobs::Orphans::kGo;
  if (bound && bound->substr(0, bound->find(' ')) == cluster) return blobs::Orphans::kReturn;
  log::error("node.blobs_of_another_cluster", "path={} what=\"the blob store belongs to another cluster, so files without a record are kept; "
                                              "remove this file to allow their deletion\"", path.string());
  return blobs::Orphans::kStay;
}

void Node::Impl::bind_blobs() const {
  const auto bound = file::replace(std::filesystem::path(config_.blobs.path) / kOwnerFile, owner_of_blobs());
  if (!bound) log::warn("node.bind_blobs", "error=\"{}\"", bound.error().to_string());  // the next round does it again
}

void Node::Impl::adopt(const group::AdoptedRing& adopted) {
  if (adopted.epoch == 0) return;
  std::set<std::string> labels;  // the hashstate adds those that are about to join
  for (const group::RingNode& node : adopted.nodes) labels.insert(node.label);
  for (const config::Member& member : hashstate()) labels.insert(member.label);
  certificates_->trust().set_nodes(std::move(labels));
  std::vector<ring::Member> leaving;
  auto ring = ring_of(adopted, hash_of(config_), leaving);
  if (!ring) {
    log::error("node.ring_refused", "epoch={} error=\"{}\"", adopted.epoch, ring.error().detail);
    return;
  }
  const bool is_news = adopted.epoch != ring_.get()->epoch();
  {
    const std::scoped_lock lock(left_mutex_);
    for (const ring::Member& member : leaving) left_.insert_or_assign(member.label, member);
    for (const group::RingNode& node : adopted.nodes)
      if (node.active()) left_.erase(node.label);
  }
  if (!ring_.set(*std::move(ring), leaving) || !is_news) return;
  log::info("node.ring", "epoch={} nodes={} settled={}", adopted.epoch, ring_.get()->size(), adopted.settled);
  if (tasks_started_) repair_->ring_changed();
}

net::Task<void> Node::Impl::report_satisfied(kv::ShardId shard, std::uint64_t epoch) {
  const auto adopted = groups_->ring();
  if (adopted->epoch != epoch || adopted->settled) co_return Result<>();
  auto told = co_await groups_->report_satisfied(shard, epoch);
  co_return told;
}

void Node::Impl::tell_leadership(kv::ShardId shard, bool leads) {
  tasks_->leadership(shard, leads);
  repair_->leadership(shard, leads);
  comparison_->leadership(shard, leads);
  retention_->leadership(shard, leads);
  upgrade_walk_->leadership(shard, leads);
  notifier_->leadership(shard, leads);
}

metadata::ManifestReader Node::Impl::manifest_reader() {
  return [this](Repository repository, Digest digest) { return registry_blobs_->read(std::move(repository), digest, kManifestBytesMax); };
}

net::Task<void> Node::Impl::write_back_blob(Digest digest, std::string backend) {
  KR_CO_CHECK(co_await purge_->claim(backend));
  co_return co_await blobs_->write_back(digest, std::move(backend));
}

void Node::Impl::make_roles() {
  tasks_loop_ = &loops_->next();
  tasks_ = std::make_unique<tasks::Executor>(tasks::Options{.collects = !config_.gc.disabled}, *metadata_, *blobs_, *tasks_loop_);
  purge_ = std::make_unique<tasks::Purge>(tasks::WriteBack::Options{}.late_max, *metadata_, backends_.get());
  purge_->add_to(*tasks_);
  if (backends_) {
    const auto write_blob = [this](Digest digest, std::string backend) { return write_back_blob(digest, std::move(backend)); };
    write_back_ = std::make_unique<tasks::WriteBack>(tasks::WriteBack::Options{.read = manifest_reader()}, *metadata_, write_blob, *backends_);
    write_back_->add_to(*tasks_);
    backend_repair_ = std::make_unique<tasks::BackendRepair>(*metadata_, *backends_, manifest_reader(), loops_->next());
    importer_ = std::make_unique<blobs::BackendImporter>(*backends_, *metadata_, *blobs_, manifest_reader(), *tasks_loop_);
    metadata_->set_importer(importer_.get());
    backend_reach_ = std::make_unique<backend::HealthProbe>(*backends_);
  }
  const remotes::Content content(*metadata_, *blobs_, *pool_);
  replication_ = std::make_unique<remotes::Replication>(remotes::Lane::Options{}, *remotes_, content, *outside_);
  replication_->add_to(*tasks_);
  comparison_ = std::make_unique<remotes::Comparison>(remotes::Comparison::Options{}, *replication_, content, *tasks_loop_);
  missing_images_ = std::make_unique<remotes::MissingImages>(remotes::MissingImages::Options{}, *replication_, *blobs_, *tasks_loop_);
  const std::string address = fmt::format("{}://{}:{}", certificates_->server() == nullptr ? "http" : "https", config_.node.host, config_.proxy.port);
  notifier_ = std::make_unique<remotes::Notifier>(remotes::Notifier::Options{.address = address}, *endpoints_, *metadata_, *outside_, *tasks_loop_);
  pull_events_ = std::make_unique<remotes::PullEvents>(remotes::PullEvents::Options{.address = address}, *endpoints_, *outside_, *tasks_loop_);
  pull_notes_ = std::make_unique<tasks::PullNotes>(tasks::PullNotes::Options{}, *metadata_, *tasks_loop_);
  pulls_ = std::make_unique<Pulls>(*pull_notes_, *pull_events_);
  make_repair();

  tracker::ClusterHolders::Options holders;
  holders.max_replica = config_.hashring.max_replica;
  holders_ = std::make_unique<tracker::ClusterHolders>(
      holders, ring_, ring_.addresses(config_.origin.peer_port), *metadata_,
      [this](const std::string& label) { return liveness_->answers(label); });
  metainfo_ = std::make_unique<tracker::ClusterMetaInfo>(*blobs_);
  batcher_ = std::make_unique<tracker::Batcher>(tracker::BatcherOptions{}, *peer_index_, *peer_feed_, *metadata_, loops_->next().executor());

  registry_blobs_ = std::make_unique<proxy::ClusterBlobs>(
      *blobs_, *client_, label_, ways(config_.proxy.port));
  registry_manifests_ = std::make_unique<proxy::ClusterManifests>(*metadata_, *registry_blobs_, *registry_blobs_,
                                                                  config_.node.tags == registry::kTagsWithoutQuorum, backend_names_.get());
  registry_aliases_ = std::make_unique<proxy::ClusterAliases>(*metadata_);
  mirrors_ = std::make_unique<Mirrors>(backends_.get(), config_.registry.reject_unknown_ns);
  registry_replicas_ = std::make_unique<proxy::ClusterReplicas>(*metadata_);
  registry_referrers_ = std::make_unique<proxy::ClusterReferrers>(*metadata_, *registry_manifests_, config_.node.tags == registry::kTagsWithoutQuorum);
  tags_ = std::make_unique<build_index::ClusterTags>(*metadata_, *registry_blobs_, backend_names_.get());

  pieces_ = std::make_unique<OriginPieces>(*blobs_, *blob_store_, *pool_);
  p2p::SchedulerOptions options;
  options.host = own_host();
  options.listen = &own_address_->listen();
  options.port = config_.origin.peer_port;
  options.peer_id = peer_id_of_address(own_host(), config_.origin.peer_port);
  options.origin = true;
  options.loops = loops_.get();
  options.encryption = {.certificates = certificates_, .is_on = config_.p2p.encryption == "on"};
  set_limits(options, config_.origin.scheduler);
  if (gate_) {
    set_peers(config_);
    grants_ = std::make_unique<tracker::Grants>(*gate_, *metainfo_, certificates_, [this] { return checks_peers_.load(); },
                                                [this](Digest digest) { return registry_blobs_->members(digest); });
    admission_ = std::make_unique<p2p::Admission>(certificates_, [this] { return p2p::Admission::Rule{.is_on = checks_peers_}; });
    options.admission = admission_.get();
  }
  scheduler_ = std::make_unique<p2p::Scheduler>(loops_->next(), *pool_, std::move(options), *pieces_, nullptr);
}

Result<void> Node::Impl::start() {
  net::ListenAddresses& host = own_address_->listen();
  // Admin first: whoever looks while the others are still waited for finds an answer.
  KR_CHECK(admin_server_->listen(host, config_.admin.port));
  KR_CHECK(scheduler_->start());
  KR_CHECK(origin_server_->listen(host, config_.origin.port));
  KR_CHECK(tracker_server_->listen(host, config_.tracker.port));
  if (config_.tracker.balanced_port != 0) KR_CHECK(tracker_server_->listen(host, config_.tracker.balanced_port));
  KR_CHECK(build_index_server_->listen(host, config_.build_index.port));
  KR_CHECK(proxy_server_->listen(host, config_.proxy.port));
  if (config_.proxy.balanced_port != 0) KR_CHECK(proxy_server_->listen(host, config_.proxy.balanced_port));
  batcher_->start();
  tasks_->start();
  repair_->start();
  comparison_->start();
  notifier_->start();
  pull_events_->start();
  pull_notes_->start();
  retention_->start();
  upgrade_walk_->start();
  scrubber_->start();
  if (evictor_) evictor_->start();
  if (importer_) importer_->start();
  if (backend_reach_) watching_->spawn("node.backends", backend_reach_->run());
  if (gate_) watching_->spawn("node.rights", follow_rights());
  watching_->spawn("node.joining", joining_->watch());
  watching_->spawn("node.agent_names", joining_->reserve_names());
  tasks_started_ = true;
  observers_->set_executors(tasks_.get(), notifier_.get());
  // Leaderships that came before the executor was listening.
  for (const group::ShardStatus& status : groups_->status()) {
    if (status.shard != group::kSystemShard && status.serving) tell_leadership(status.shard, true);
  }
  listening_ = true;
  log::info("node.listening", "label={} host={} words=\"Once all are ready: {}\"", label_, config_.node.host, admin::promise(ring_.get()->size(), config_.hashring.max_replica));
  return {};
}

/// Where a request for a label's node goes: there, or to a third node while the link between is cut.
ring::Addresses Node::Impl::ways(std::uint16_t port) const {
  return [this, direct = ring_.addresses(port)](const std::string& label) {
    auto address = direct(label);
    const std::string third = address ? groups_->way(label) : std::string();
    if (auto way = third.empty() ? std::nullopt : direct(third)) {
      address = std::move(way);
      address->by_way = true;
    }
    return address;
  };
}

std::vector<admin::StatusMember> Node::Impl::status_members() const {
  std::vector<admin::StatusMember> members;
  const auto ring = ring_.get();
  for (const ring::Member& member : ring->members()) members.push_back({.label = member.label, .host = ring_.host_of(member.label).value_or(member.host), .weight = member.weight});
  const std::scoped_lock lock(left_mutex_);
  for (const auto& [label, member] : left_) members.push_back({.label = label, .host = member.host, .weight = member.weight, .leaves = true});
  return members;
}

std::vector<std::string> Node::Impl::node_addresses() const {
  std::vector<std::string> addresses = own_address_->now().listen.own;
  for (const config::Member& member : hashstate()) addresses.push_back(member.host);
  for (const admin::StatusMember& member : status_members()) addresses.push_back(member.host);
  return addresses;
}

/// One that left and does not answer. False: it is still needed.
bool Node::Impl::forget_left(const std::string& label) const {
  const auto adopted = groups_->ring();
  if (std::ranges::find(adopted->nodes, label, &group::RingNode::label) != adopted->nodes.end()) return false;
  const std::scoped_lock lock(left_mutex_);
  left_.erase(label);
  return true;
}

void Node::Impl::read_certificates() {
  certificates_->refresh();
  if (gate_) gate_->refresh();
}

net::Task<void> Node::Impl::follow_rights() {
  constexpr Duration kAgain = std::chrono::seconds(1);  // while the store does not answer
  constexpr Duration kLook = std::chrono::seconds(30);  // even if nothing seems to have changed
  for (;;) {
    const auto seen = observers_->settings.version();
    const auto found = co_await admin::rights_settings(*metadata_, metadata::Read::kLocal);
    if (!found && found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
    if (found) gate_->share(access::Directory::of(*found));
    const auto waited = co_await observers_->settings.wait(seen, found ? kLook : kAgain);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

/// Whether rights hold between peers too.
void Node::Impl::set_peers(const config::NodeConfig& config) {
  checks_peers_ = config.p2p.access == "on";
  if (!checks_peers_) log::warn("access.open_peers", "what=\"{}\"", admin::kOpenPeers);
}

void Node::Impl::reload(const config::NodeConfig& config) {
  if (gate_) {
    set_peers(config);
    if (const auto taken = gate_->take(config.access); !taken) log::error("access.not_taken", "what=\"keeping the previous permissions\" error=\"{}\"", taken.error().detail);
  } else if (config.access.is_on()) {
    log::warn("access.next_start", "what=\"authentication stays disabled until this node restarts\"");
  }
  p2p::SchedulerOptions options;
  set_limits(options, config.origin.scheduler);
  watching_->spawn("node.reload", scheduler_->reconfigure(std::move(options)));
}

std::vector<config::Member> Node::Impl::hashstate() const {
  const std::scoped_lock lock(reload_mutex_);
  return members_;
}

Result<> Node::Impl::set_hashstate(const config::NodeConfig& config) {
  KR_CHECK(ring_of(config));
  KR_TRY(auto members, config::members(config));
  const auto own = std::ranges::find(members, label_, &config::Member::label);
  if (config.hashstate.empty() || own == members.end() || own->host != own_host())
    return fail(Code::kInvalidArgument, "the hashstate no longer lists this node as {} at {}; that change requires a restart", label_, own_host());
  auto wanted = group_members(config_, members);
  const auto swap = [&] {
    const std::scoped_lock lock(reload_mutex_);
    members_.swap(members);
  };
  swap();  // first, because the groups call adopt(), which reads it
  auto taken = groups_->set_hashstate(std::move(wanted));
  if (!taken) swap();
  return taken;
}

void Node::Impl::set_install_package(std::string digest) {
  const std::scoped_lock lock(reload_mutex_);
  install_package_ = std::move(digest);
}

Result<Installer> Node::Impl::installer() const {
  Installer out{.config = &config_};
  for (const admin::StatusMember& member : status_members())
    if (!member.leaves) out.nodes.push_back(member.host);
  if (certificates_->server() != nullptr) {
    KR_TRY(out.ca, joining_->authority());
  }
  const std::scoped_lock lock(reload_mutex_);
  if (install_package_.empty()) return fail(Code::kNotFound, "install.package is not set on this node; see docs/start/ssh.md");
  KR_TRY(out.package, Digest::parse(install_package_));
  return out;
}

void Node::Impl::stop() {
  if (stopping_.exchange(true)) return;
  if (pull_notes_) pull_notes_->stop();  // a node alone can write no more once it is no leader
  // Leaderships first, while everything is still answered: no request anywhere waits for this node once it is gone.
  if (groups_) groups_->drain();
  std::vector<std::thread> stopping;
  for (http::Server* server : {proxy_server_.get(), build_index_server_.get(), tracker_server_.get(), origin_server_.get()}) {
    if (server != nullptr) stopping.emplace_back([this, server] { server->stop(config_.http.drain); });
  }
  for (std::thread& thread : stopping) thread.join();
  if (watching_) watching_->stop_and_wait();
  if (scheduler_) scheduler_->stop();
  if (observers_) observers_->set_executors(nullptr, nullptr);
  tasks_started_ = false;
  if (comparison_) comparison_->stop();
  if (notifier_) notifier_->stop();
  if (pull_events_) pull_events_->stop();
  if (retention_) retention_->stop();
  if (upgrade_walk_) upgrade_walk_->stop();
  if (missing_images_) missing_images_->stop();
  if (tasks_) tasks_->stop();
  if (repair_) repair_->stop();
  if (scrubber_) scrubber_->stop();
  if (evictor_) evictor_->stop();
  if (backend_repair_) backend_repair_->stop();
  if (batcher_) batcher_->stop();
  if (admin_server_) admin_server_->stop(std::chrono::milliseconds(200));
  if (importer_) importer_->stop();
  if (blobs_) blobs_->stop();
  if (groups_) groups_->stop();
  // The loops and the pool run on until the parts above are gone: their destructors wait for what is on the loops.
  if (store_) {
    if (auto flushed = store_->flush(); !flushed) log::warn("node.flush_failed", "error=\"{}\"", flushed.error().detail);
  }
}

Result<std::unique_ptr<Node>> Node::open(config::NodeConfig config) {
  auto impl = std::make_unique<Impl>(std::move(config));
  KR_CHECK(impl->open());
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Node::~Node() = default;
Result<void> Node::start() { return impl_->start(); }
std::string Node::not_ready() const { return impl_->not_ready(); }
std::string Node::takes_no_pushes() const { return impl_->takes_no_pushes(); }
const std::string& Node::label() const { return impl_->label(); }
void Node::reload(const config::NodeConfig& config) { impl_->reload(config); }
Result<> Node::set_hashstate(const config::NodeConfig& config) { return impl_->set_hashstate(config); }
void Node::set_install_package(std::string digest) { impl_->set_install_package(std::move(digest)); }
net::Loops& Node::loops() { return impl_->loops(); }
void Node::read_certificates() { impl_->read_certificates(); }
void Node::stop() { impl_->stop(); }

}  // namespace kraken::node
