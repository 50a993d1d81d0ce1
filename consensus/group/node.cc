#include "consensus/group/node.h"

#include <bit>

#include "consensus/group/engine/startup.h"
#include "consensus/group/runtime/runtime.h"
#include "src/base/assert.h"
#include "src/base/rng.h"
#include "src/net/listen.h"

namespace kraken::group {

ShardId shard_of(std::uint16_t prefix, std::uint16_t shards) {
  KR_ASSERT(std::has_single_bit(shards));
  const int bits = std::countr_zero(shards);
  return ShardId{static_cast<std::uint16_t>((prefix >> (16 - bits)) + 1)};
}

struct Node::Impl {
  Impl(const NodeOptions& options, StateMachine& machine, kv::Store& store, const LoadedIdentity& loaded) : runtime(options, machine, store, loaded) {}
  Runtime runtime;
  Engine& engine = runtime.engine();
  std::uint16_t port = 0;
};

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Node::~Node() { stop(); }

Result<std::unique_ptr<Node>> Node::open(NodeOptions options, StateMachine& machine, kv::Store& store) {
  KR_CHECK(validate(options));
  KR_TRY(net::Acceptor acceptor,
         options.listen != nullptr ? net::listen(*options.listen, options.listen_port) : net::listen(options.listen_host, options.listen_port));
  KR_TRY(const LoadedIdentity loaded, record_start(options, store, Incarnation::random(), random_seed()));
  auto impl = std::make_unique<Impl>(options, machine, store, loaded);
  impl->port = acceptor.port();
  KR_CHECK(impl->runtime.start(std::move(acceptor)));
  return std::unique_ptr<Node>(new Node(std::move(impl)));
}

net::Task<std::string> Node::propose(ShardId shard, std::string command, Duration deadline) {
  Engine& engine = impl_->engine;
  KR_CO_CHECK(engine.check_shard(shard));
  if (command.size() > engine.context().options.limits.command_bytes)
    co_return fail(Code::kTooLarge, "the command is too large: {} bytes (limit {})", command.size(), engine.context().options.limits.command_bytes);
  auto start = [&engine, shard, &command](const PendingPtr& pending) { engine.propose(shard, std::move(command), pending); };
  auto result = co_await wait(engine.context().clock.monotonic() + deadline, start);
  if (!result && result.error().code == Code::kCancelled)
    co_return fail(Code::kOutcomeUnknown, "shard {}: {}", shard.value(), result.error().detail);
  co_return result;
}

net::Task<std::string> Node::query(ShardId shard, std::string query, Read read, Duration deadline) {
  return impl_->engine.query(shard, std::move(query), read, deadline);
}

net::Task<StaleAnswer> Node::query_stale(ShardId shard, std::string query, Duration deadline) {
  return impl_->engine.query_stale(shard, std::move(query), deadline);
}

std::uint16_t Node::shards() const { return impl_->engine.context().options.shards; }

ShardStatus Node::status(ShardId shard) const {
  ShardStatus status{.shard = shard, .leader = {}, .voters = {}};
  if (shard.value() > shards()) return status;
  impl_->runtime.on_loop([&] { status = impl_->engine.status().shard(shard); });
  return status;
}

std::vector<ShardStatus> Node::status() const {
  std::vector<ShardStatus> all;
  impl_->runtime.on_loop([&] {
    for (std::uint16_t shard = 0; shard <= shards(); ++shard) all.push_back(impl_->engine.status().shard(ShardId{shard}));
  });
  return all;
}

std::vector<PeerStatus> Node::peers() const {
  std::vector<PeerStatus> all;
  impl_->runtime.on_loop([&] { all = impl_->engine.status().peers(); });
  return all;
}

std::vector<std::string> Node::voters(ShardId shard) const {
  std::vector<std::string> labels;
  if (shard.value() <= shards()) impl_->runtime.on_loop([&] { labels = impl_->engine.topology().voter_labels(shard); });
  return labels;
}

bool Node::local(ShardId shard) const { return shard.value() <= shards() && impl_->engine.replicas().read_epoch(shard) != 0; }

std::string Node::not_ready() const {
  std::string why = "this node is stopping";
  impl_->runtime.on_loop([&] { why = impl_->engine.status().not_ready(); });
  return why;
}

DiskStatus Node::disk() const {
  DiskStatus disk;
  const NodeHealth& health = impl_->engine.health();
  impl_->runtime.on_loop([&] {
    disk = {.full = health.space().full, .critical = health.space().critical, .others_lead = health.others_would_lead(), .aside_for = health.aside_for()};
  });
  return disk;
}

void Node::step_aside(bool is_sick) {
  impl_->runtime.on_loop([&] { impl_->engine.health().step_aside(is_sick); });
}

void Node::on_leadership(std::function<void(ShardId, bool)> callback) {
  impl_->runtime.on_loop([&] { impl_->engine.set_leadership_callback(std::move(callback)); });
}

std::shared_ptr<const AdoptedRing> Node::ring() const { return impl_->engine.topology().ring(); }

std::string Node::way(const std::string& label) const { return impl_->engine.connectivity().way(label); }

void Node::on_ring(std::function<void(std::shared_ptr<const AdoptedRing>)> callback) {
  impl_->runtime.on_loop([&] { impl_->engine.topology().on_ring(std::move(callback)); });
}

void Node::on_address(std::function<void(const std::string&, const std::string&)> callback) {
  impl_->runtime.on_loop([&] { impl_->engine.set_address_callback(std::move(callback)); });
}

net::Task<void> Node::report_satisfied(ShardId shard, std::uint64_t epoch) {
  if (shard.value() == 0 || shard.value() > shards()) co_return fail(Code::kInvalidArgument, "shard {} is out of range (the cluster has {})", shard.value(), shards());
  if (!impl_->engine.context().submit([this, shard, epoch] { impl_->engine.report_satisfied(shard, epoch); }))
    co_return stopping();
  co_return Result<>{};
}

MembershipStatus Node::membership() const {
  MembershipStatus status;
  impl_->runtime.on_loop([&] { status = impl_->engine.status().membership(); });
  return status;
}

Result<> Node::set_hashstate(std::vector<Member> members) {
  NodeOptions changed = impl_->engine.context().options;
  changed.members = members;
  KR_CHECK(validate(changed));
  Result<> result = stopping();
  impl_->runtime.on_loop([&] { result = impl_->engine.set_hashstate(std::move(members)); });
  return result;
}

void Node::force_adoption() {
  impl_->runtime.on_loop([&] { impl_->engine.ring_changes().force_adoption(); });
}

net::Task<void> Node::replace(std::string label) {
  Engine& engine = impl_->engine;
  std::optional<Result<Replace>> command;
  if (!impl_->runtime.on_loop([&] { command = engine.ring_changes().replacement(label); })) co_return stopping();
  if (!*command) co_return std::unexpected(command->error());
  KR_CO_TRY(const std::string result, co_await propose(kSystemShard, encode(SystemCommand(**command)), std::chrono::seconds(20)));
  const auto outcome = static_cast<SystemOutcome>(result.empty() ? 1 : result[0]);
  if (outcome != SystemOutcome::kDone) co_return fail(Code::kConflict, "{} was not replaced: {}", label, to_string(outcome));
  co_return Result<>{};
}

net::Task<void> Node::raise_version(std::uint32_t wanted) {
  Engine& engine = impl_->engine;
  std::optional<Result<RaiseVersion>> command;
  std::uint32_t in_force = 0;
  const auto look = [&] {
    command = engine.ring_changes().raise_version(wanted);
    in_force = engine.topology().cluster_version();
  };
  if (!impl_->runtime.on_loop(look)) co_return stopping();
  if (!*command) co_return std::unexpected(command->error());
  if (in_force >= wanted) co_return Result<>{};
  KR_CO_TRY(const std::string result, co_await propose(kSystemShard, encode(SystemCommand(**command)), std::chrono::seconds(20)));
  const auto outcome = static_cast<SystemOutcome>(result.empty() ? 1 : result[0]);
  if (outcome != SystemOutcome::kDone) co_return fail(Code::kConflict, "the cluster version remains {}: {}; try again", in_force, to_string(outcome));
  // It is in force; whoever asks this node next shall hear so.
  for (int round = 0; round < 500 && in_force < wanted; ++round) {
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(10)));
    if (!impl_->runtime.on_loop(look)) break;
  }
  co_return Result<>{};
}

void Node::transfer(ShardId shard, std::string label) {
  if (shard.value() <= shards()) impl_->runtime.on_loop([&] { impl_->engine.transfer(shard, label); });
}

bool Node::release(ShardId shard) {
  bool released = false;
  if (shard.value() <= shards()) impl_->runtime.on_loop([&] { released = impl_->engine.divergence().release(shard); });
  return released;
}

void Node::drain() { impl_->runtime.drain(); }

std::uint16_t Node::port() const { return impl_->port; }

void Node::stop() {
  if (impl_) impl_->runtime.stop(true, false);
}

void Node::kill() { impl_->runtime.stop(false, true); }

}  // namespace kraken::group
