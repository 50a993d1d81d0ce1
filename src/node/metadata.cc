#include "src/node/metadata.h"

#include <algorithm>
#include <utility>

#include "consensus/group/identity.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/memory_limit.h"
#include "src/node/migrations/migrations.h"
#include "src/node/offline/inspect.h"
#include "src/node/offline/preflight.h"
#include "src/node/peers/placement.h"
#include "src/node/tracker/cluster.h"
#include "storage/kv/disk_guard.h"
#include "storage/kv/rocksdb/open.h"

namespace kraken::node {
namespace {

/// A node that cannot replicate still serves, so revocations and blocks have to reach it in another way.
net::Task<> follow_without_replica(const group::Node& groups, metadata::SettingsFollower& settings) {
  if (groups.disk().critical) settings.read_from_quorum();
  co_return Result<>();
}

}  // namespace

Result<> Metadata::open() {
  KR_TRY(shards, metadata::Shards::make(config_.raft.shards));
  KR_CHECK(open_store());
  // If the store cannot tell yet, `admit` decides.
  for (const Result<>& checked :
       {offline::check_owner(config_, runtime_.label, *store), access::check_closed(config_, *store),
        migrations::check_logins_kept(config_, *store), migrations::check_rules(config_.access, *store)}) {
    if (checked || checked.error().code != Code::kDenied) continue;
    refuse_(checked.error());
    return checked;
  }
  // So that a paused cluster stays paused. An unreadable row is repaired from the other nodes, and read then.
  std::ignore =
      settings.load(*store, metadata::kBackupState.prefix, std::bind_front(&backup::LocalState::apply, &backup_state));
  std::ignore = settings.load(*store, metadata::kDeletionPaused.prefix, std::bind_front(&Metadata::note_pause, this));
  KR_CHECK(open_groups());
  KR_TRY(incarnation, offline::node_incarnation(*store));
  liveness = std::make_unique<peers::Liveness>(*groups, runtime_.label);
  port = std::make_unique<metadata::GroupPort>(*groups);
  client = std::make_unique<metadata::Client>(*port, shards, blocks, client_options());
  policy = std::make_unique<policy::Live>(config_, settings, client->settings(), *store);
  admittance = std::make_unique<access::Admittance>(
      access::Admittance::Deps{config_.access, *runtime_.certificates, runtime_.gate.get(), nodes, *client, settings,
                               *policy},
      *store, is_filling_);
  const teams::OtherNodes other_nodes{nodes, [this](const std::string& label) { return liveness->up(label); }};
  teams = std::make_unique<teams::Service>(teams::Service::Deps{*client, settings, *policy, blocks, runtime_.gate.get(),
                                                                external_.backends.get(), other_nodes},
                                           *store);
  return {};
}

Result<void> Metadata::open_store() {
  KR_CHECK(file::make_folders(config_.metadata.path));
  kv::DiskGuard guard({.folder = config_.metadata.path,
                       .reserve_bytes = config_.metadata.reserve,
                       .ballast_bytes = config_.metadata.ballast});
  KR_CHECK(guard.make_room());
  kv::RocksOptions options;
  options.block_cache_bytes = config_.metadata.block_cache;
  if (options.block_cache_bytes == 0)
    options.block_cache_bytes = std::clamp(memory_limit() / 8, 32 * config::kMiB, config::kGiB);
  options.check_tables = config_.metadata.check_tables;
  options.write_buffers_bytes = config_.metadata.write_buffers;
  auto opened = kv::open_rocksdb(config_.metadata.path, options);
  if (!opened) return std::unexpected(std::move(opened).error());
  store = *std::move(opened);
  const auto identity = group::load_identity(*store);
  started_empty = identity && !identity->system;
  is_filling_ = !identity || !identity->system || identity->filling;
  return {};
}

Result<void> Metadata::open_groups() {
  peer_index = std::make_unique<tracker::PeerIndex>([this] {
    tracker::PeerIndexOptions options = tracker::index_options(shards);
    options.seed_ttl = config_.tracker.peerstore.local.ttl;
    return options;
  }());
  peer_feed = std::make_unique<tracker::PeerFeed>(*peer_index);
  machine = std::make_unique<metadata::Machine>(shards, static_cast<Observer*>(this));

  group::NodeOptions options;
  options.label = runtime_.label;
  options.members = peers::group_members(config_, membership_.hashstate());
  options.shards = static_cast<std::uint16_t>(config_.raft.shards);
  // A token that yields the CA's key stays out of the handshake. The certificates keep other clusters away.
  if (!config_.tls.is_generated) options.cluster_token = config_.cluster.token;
  options.certificates = runtime_.certificates;
  options.listen = &runtime_.own_address->listen();
  options.listen_port = config_.raft.port;
  options.folder = config_.metadata.path;
  options.order = [hash = config::hash_of(config_)](std::span<const group::Member> members, std::string_view key) {
    return peers::order_members(members, key, hash);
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
  auto opened = group::Node::open(std::move(options), *machine, *store);
  if (!opened) return std::unexpected(std::move(opened).error());
  groups = *std::move(opened);
  groups->on_leadership([this](kv::ShardId shard, bool leads) {
    if (ShardListener* listener = listener_; listener != nullptr && shard != group::kSystemShard)
      listener->leadership(shard, leads);
  });
  groups->on_address(
      [this](const std::string& label, const std::string& host) { membership_.ring().found(label, host); });
  groups->on_ring([this](std::shared_ptr<const group::AdoptedRing> adopted) {
    if (!membership_.adopt(*adopted)) return;
    if (ShardListener* listener = listener_) listener->ring_changed();
  });
  membership_.adopt(*groups->ring());
  return {};
}

metadata::ClientOptions Metadata::client_options() const {
  metadata::ClientOptions options;
  options.cluster = this;
  options.members_only = config_.access.is_on();
  options.hold = config_.gc.hold;
  options.election_max = config_.raft.election_max;
  options.grace = config_.gc.grace;
  options.clock = &system_clock();
  for (const auto& place : external_.backends->places())
    if (place->purges) options.purged_backends.push_back(place->name);
  return options;
}

Result<> Metadata::may_propose() const { return migrations::check_raised(*groups); }

bool Metadata::is_upgrade_finished() const { return groups->ring()->version == group::kKnownVersion; }

bool Metadata::references_lost() const {
  const auto identity = group::load_identity(*store);
  return !identity || identity->recovery_epoch > backup_state.get().repaired_epoch;
}

metadata::Pauses Metadata::pauses() const {
  metadata::Pauses paused = backup_state.pauses();
  paused.awaits_gc_run = paused.deletion.empty() && is_deletion_paused_;
  if (paused.awaits_gc_run) paused.deletion = why_deletion_waits();
  return paused;
}

void Metadata::start() {
  policy->add_workers(*runtime_.watching);
  teams->add_workers(*runtime_.watching);
  runtime_.watching->add(settings.follow(client->settings(), metadata::kDeletionPaused.prefix,
                                         std::bind_front(&Metadata::note_pause, this)));
  runtime_.watching->add({.name = "settings.from_quorum",
                          .step = [this] { return follow_without_replica(*groups, settings); },
                          .every = std::chrono::seconds(2)});
  runtime_.watching->spawn("node.admittance", admit());
}

void Metadata::note_pause(const std::vector<metadata::Setting>& /*changes*/) {
  is_deletion_paused_ = !settings.below(metadata::kDeletionPaused.prefix).empty();
}

/// The gate admits no user before it has the rights, so the configured rules allow nothing until they are checked.
net::Task<> Metadata::admit() {
  constexpr Duration kLook = std::chrono::milliseconds(100);
  while (groups->ring()->epoch == 0) KR_CO_CHECK(co_await net::sleep_for(kLook));
  Result<> verdict = migrations::check_rules(config_.access, *store);
  for (; !verdict && verdict.error().retryable(); verdict = migrations::check_rules(config_.access, *store))
    KR_CO_CHECK(co_await net::sleep_for(kLook));
  if (verdict) verdict = co_await runtime_.ensure_administrator(client->settings());
  if (verdict) verdict = co_await admittance->run(*runtime_.watching);
  if (!verdict && verdict.error().code == Code::kDenied) refuse_(verdict.error());
  co_return verdict;
}

std::string_view Metadata::why_deletion_waits() const {
  return is_deletion_paused_ ? migrations::kPausedSinceUpgrade : std::string_view();
}

std::string Metadata::why_not_upgraded() const { return migrations::why_not_raised(*groups); }

void Metadata::stop() {
  if (std::exchange(stopped_, true) || !store) return;
  if (groups) groups->stop();
  if (auto flushed = store->flush(); !flushed) log::warn("node.flush_failed", "error=\"{}\"", flushed.error().detail);
}

void Metadata::set_listener(ShardListener* listener) {
  listener_ = listener;
  for (const group::ShardStatus& status : groups->status())
    if (status.shard != group::kSystemShard && status.serving) listener->leadership(status.shard, true);
}

std::string Metadata::cluster_id() const {
  const std::scoped_lock lock(cluster_id_mutex_);
  if (!cluster_id_.empty()) return cluster_id_;
  if (const auto loaded = group::load_identity(*store); loaded && loaded->system)
    cluster_id_ = loaded->system->cluster_id.hex();
  return cluster_id_;
}

// The constructor calls this before any member exists.
peers::Nodes::Deps Metadata::transport(Runtime& runtime, peers::Membership& membership) const {
  return {.self = runtime.label,
          .client = *runtime.client,
          .members = [&membership] { return membership.members(); },
          .admin = ways(runtime.config.admin.port),
          .origin = ways(runtime.config.origin.port),
          .build_index = membership.ring().addresses(runtime.config.build_index.port)};
}

ring::Addresses Metadata::ways(std::uint16_t service_port) const {
  return [this, service_port](const std::string& label) {
    const ring::Addresses direct = membership_.ring().addresses(service_port);
    auto address = direct(label);
    const std::string third = address ? groups->way(label) : std::string();
    if (auto way = third.empty() ? std::nullopt : direct(third)) {
      address = std::move(way);
      address->by_way = true;
    }
    return address;
  };
}

void Metadata::peers_changed(metadata::ShardId shard, std::span<const metadata::state::NamedPeer> peers, Duration now) {
  peer_feed->peers_changed(shard, peers, now);
}

void Metadata::tasks_added(metadata::ShardId shard) {
  if (ShardListener* listener = listener_) listener->tasks_added(shard);
}

void Metadata::copy_lost(metadata::ShardId shard, const Digest& digest) {
  if (ShardListener* listener = listener_) listener->copy_lost(shard, digest);
}

void Metadata::restored(metadata::ShardId shard, const kv::View& view) {
  peer_feed->restored(shard, view);
  if (shard == group::kSystemShard) settings.changed({""});
}

void Metadata::settings_changed(const std::vector<std::string>& names) { settings.changed(names); }

}  // namespace kraken::node
