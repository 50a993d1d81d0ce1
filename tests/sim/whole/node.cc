#include "tests/sim/whole/node.h"

#include <utility>

#include "tests/sim/whole/history.h"
#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {
namespace {

std::vector<group::Member> members_of(const std::vector<WishNode>& hashstate) {
  std::vector<group::Member> all;
  for (const WishNode& node : hashstate) all.push_back({node.label, node.host, node.port, node.weight});
  return all;
}

group::NodeOptions engine_options(const Options& o) {
  group::NodeOptions options;
  options.shards = static_cast<uint16_t>(o.shards);
  options.folder = "simulated";
  options.order = hrw;
  options.replicas = o.replicas;
  options.timings = {.beat = o.raft.heartbeat,
                     .disk_stall = o.disk_stall,
                     .digests = ms(1'000),
                     .adopt_after = o.adopt_after,
                     .move_patience = o.move_patience,
                     .orphan = o.orphan,
                     .snapshot = ms(1'500)};
  options.limits = {.log_keep_entries = o.log_keep,
                    .proposals_in_flight = o.in_flight_max,
                    .uncommitted_bytes = o.raft.max_uncommitted_bytes,
                    .disk_reserve_bytes = 1};
  if (o.small_logs) options.limits.log_max_node_bytes = 4'000;
  return options;
}

}  // namespace

World::World(const Options& o, uint64_t seed, VirtualLoop& virtual_loop)
    : options(o),
      loop(virtual_loop),
      random(seed),
      net_random(seed ^ 0x11),
      fault_random(seed ^ 0x22),
      work_random(seed ^ 0x33),
      shards(*metadata::Shards::make(static_cast<uint32_t>(o.shards))),
      directory(groups()),
      membership(events, directory, groups()),
      links(events, net_random, o.nodes) {
  links.quality = o.link;
}

World::~World() = default;

Node::Node(World& world, size_t number)
    : version(group::kKnownVersion - (world.options.drill == Drill::kUpgrade ? 1 : 0)),
      world_(world),
      number_(number),
      rate_(1 + world.options.drift * (static_cast<double>(world.random.below(2'001)) / 1'000 - 1)),
      clock_base_(ms(10'000) + world.delay(ms(1'000'000))) {}

Node::~Node() = default;

MonotonicTime Node::monotonic() const {
  return clock_base_ + std::chrono::duration_cast<Time>(world_.events.now() * rate_);
}

Time Node::to_virtual(Duration local) const { return std::chrono::duration_cast<Time>(local / rate_) + Time{2}; }

const group::Identity& Node::identity() const { return process().engine().context().identity; }

const Core* Node::core(ShardId shard) const {
  const group::Replica* replica = up() ? process().engine().replicas().find(shard) : nullptr;
  return replica ? &replica->core : nullptr;
}

Index Node::applied(ShardId shard) const {
  return core(shard) ? process().engine().context().applier.applied(shard) : Index{};
}

bool Node::fenced(ShardId shard) const {
  return core(shard) && !process().engine().replicas().find(shard)->fenced.empty();
}

const Rows& Node::rows() const { return up() ? process().store().rows() : disk_; }

std::optional<group::PeerMemory> Node::knows(size_t peer) const {
  const auto stored = *rows().get(kv::Family::kRaft, group::peer_key(label_of(peer)));
  return stored ? std::optional(*group::decode_peer(*stored)) : std::nullopt;
}

void Node::configure(std::vector<WishNode> hashstate) {
  hashstate_ = std::move(hashstate);
  world_.small_ring_configured |= hashstate_.size() < 3;
}

bool Node::reload() {
  if (!up() || frozen() || !process().engine().set_hashstate(members_of(hashstate_))) return false;
  world_.membership.started_with(number_, hashstate_);
  return true;
}

void Node::start() {
  if (up()) return;
  faults.crash_point = Point::kNone;
  faults.old_binary = false;
  frozen_until_ = {};
  group::NodeOptions options = engine_options(world_.options);
  options.label = label_of(number_);
  options.members = members_of(hashstate_);
  options.replace = replace_;
  processes_.push_back(std::make_unique<Process>(world_, *this, std::exchange(disk_, {}), options));
  status_ = Status::kUp;
  world_.membership.started_with(number_, hashstate_);
  const auto started = process().start();
  if (started) return;
  if (!defects.log_damaged)
    violated("node does not start", fmt::format("node {}: {}", number_, started.error().detail));
  crash();
  status_ = Status::kRefusesToStart;
}

void Node::crash(bool silent) {
  if (!up()) return;
  if (world_.verbose) fmt::print("{:>9} us node {} is down\n", world_.events.now().count() / 1000, number_);
  world_.membership.started_with(number_, {});
  disk_ = process().crash(silent);
  status_ = Status::kDown;
}

void Node::transfer(ShardId shard, size_t to) {
  group::Engine& engine = process().engine();
  engine.context().post([&engine, shard, to] { engine.transfer(shard, label_of(to)); });
}

void Node::wipe() {
  disk_ = {};
  defects = {};
  replace_ = true;
}

bool Node::damage(Random& random) {
  std::vector<std::pair<std::string, std::string>> records;
  const auto collect = [&](std::string_view key, std::string_view value) {
    records.emplace_back(key, value);
    return true;
  };
  for (uint16_t i = 0; i < world_.groups(); i++)
    if (!disk_.scan(kv::Family::kRaft, group::entry_key(ShardId{i}, Index{0}), group::entries_end(ShardId{i}), false,
                    collect))
      return false;
  if (records.size() < 2) return false;
  const auto& [key, value] = records[random.below(records.size())];
  std::string changed = value;
  if (random.chance(0.5)) {
    changed[random.below(changed.size())] ^= static_cast<char>(1 << random.below(8));
  } else {
    changed = records[random.below(records.size())].second;
  }
  kv::Batch batch;
  batch.put(kv::Family::kRaft, key, changed);
  disk_.apply(batch);
  return defects.log_damaged = changed != value;
}

}  // namespace kraken::sim::whole
