#include "tests/sim/whole/drills.h"

#include "src/base/fatal.h"
#include "src/node/metadata/state/tables.h"
#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

using What = Handlers::What;

Drills::Drills(World& world, Handlers& handlers, std::function<void(size_t)> replace_disk)
    : world_(world), handlers_(handlers), replace_disk_(std::move(replace_disk)) {
  for (const ReplicaId id : world_.membership.conf(shard_).voters) {
    Node* node = world_.nodes[world_.directory.find(shard_, id)->node].get();
    voters_.insert(node->core(shard_)->view().is_leader ? voters_.begin() : voters_.end(), node);
  }
}

void Drills::run(Drill drill) {
  if (voters_.size() != 3) return;
  if (world_.verbose)
    fmt::print("{:>9} us drill {}\n", world_.events.now().count() / 1000, kDrillNames[static_cast<size_t>(drill)]);
  switch (drill) {
    case Drill::kRelay:
      return relay();
    case Drill::kDiverge:
      return diverge();
    case Drill::kDispute:
      return dispute();
    case Drill::kHalt:
      return halt();
    case Drill::kCorruptAll:
      return corrupt_all();
    case Drill::kLoseSyncs:
      return lose_syncs();
    case Drill::kStallRead:
      return stall_read();
    case Drill::kUpgrade:
      return upgrade();
    case Drill::kNone:
      return;
  }
}

void Drills::await(const char* what, const std::function<bool()>& holds) {
  for (const Time until = world_.events.now() + ms(30'000); !holds(); wait(ms(20)))
    if (world_.events.now() > until) violated(invariant_, fmt::format("timed out waiting until {}", what));
}

void Drills::start(const Node& node, What what, const std::string& tag, Time patience, Handlers::Done done) {
  handlers_.start({.what = what,
                   .client = 97,
                   .node = node.number(),
                   .repository = repository_.str(),
                   .tag = tag,
                   .number = 1,
                   .patience = patience},
                  std::move(done));
}

void Drills::request(const Node& node, What what, const std::string& tag) {
  await("a request succeeds", [&] {
    std::optional<bool> succeeded;
    start(node, what, tag, ms(2'000), [&](bool ok) { succeeded = ok; });
    while (!succeeded.has_value()) wait(ms(5));
    return *succeeded;
  });
}

void Drills::write_and_read(const Node& node) {
  request(node, What::kPutTag);
  request(node, What::kGetTag);
}

void Drills::restart(Node& node) {
  node.crash();
  node.start();
  wait(us(50));
}

/// A node is cut off from the leader. Full disks keep the others from taking over, so only relaying helps.
void Drills::relay() {
  invariant_ = "33 relaying";
  Node &leader = *voters_[0], &cut_off = *voters_[1];
  cut_off.faults.disk_full = voters_[2]->faults.disk_full = true;
  wait(2 * world_.options.maintenance);
  await("the node with space leads", [&] { return leader.core(shard_)->view().serving; });
  world_.links.set_cut(leader.number(), cut_off.number(), true);
  world_.links.set_cut(cut_off.number(), leader.number(), world_.fault_random.chance(0.5));
  write_and_read(cut_off);
  cut_off.faults.disk_full = voters_[2]->faults.disk_full = false;
  await("the node that reaches both leads", [&] { return voters_[2]->core(shard_)->view().serving; });
  world_.links.heal();
}

void Drills::stray(Node& node) { node.defects.diverges_after = {shard_, world_.oracle->committed_to(shard_)}; }

/// One replica applies entries differently.
void Drills::diverge() {
  invariant_ = "32 fencing";
  Node& node = *voters_[world_.fault_random.below(3)];
  stray(node);
  request(node, What::kPutTag);
  await("the divergent replica is fenced", [&] { return node.fenced(shard_); });
  write_and_read(node);
  wait(ms(10));
  restart(node);
  require(node.fenced(shard_), invariant_, "a restart lifted the fence");
  write_and_read(node);
  replace_disk_(node.number());
}

/// The same while the third voter is down, so that neither side has a majority.
void Drills::dispute() {
  invariant_ = "32 fencing";
  Node &right = *voters_[0], &wrong = *voters_[1], &absent = *voters_[2];
  absent.crash();
  stray(wrong);
  request(right, What::kPutTag);
  await("both replicas are fenced", [&] { return right.fenced(shard_) && wrong.fenced(shard_); });
  if (world_.fault_random.chance(0.5)) {
    require(right.process().engine().divergence().release(shard_), invariant_,
            "an operator cannot release the replica");
    write_and_read(wrong);
  }
  absent.start();
  await("the majority serves",
        [&] { return !right.fenced(shard_) && absent.applied(shard_) == right.applied(shard_); });
  write_and_read(wrong);
  require(wrong.fenced(shard_), invariant_, "the divergent replica serves again");
  replace_disk_(wrong.number());
}

/// A replica halts at an entry of a newer version, and ends up with the longest log among the running ones.
void Drills::halt() {
  invariant_ = "34 version halts";
  Node &leader = *voters_[0], &old = *voters_[1], &lagging = *voters_[2];
  lagging.crash();
  old.faults.old_binary = true;
  write_and_read(leader);
  await("the old binary halts", [&] { return old.fenced(shard_); });
  write_and_read(old);
  leader.crash();
  lagging.start();
  write_and_read(lagging);
  leader.start();
  restart(old);
}

/// Each replica loses a different tag, and all three tags are written before anyone notices.
void Drills::corrupt_all() {
  invariant_ = "35 row repair";
  Random& random = world_.fault_random;
  std::swap(voters_[0], voters_[random.below(3)]);
  const auto tag = [](size_t i) { return fmt::format("c{}", i % 3); };
  for (size_t i = 0; i < 3; ++i) request(*voters_[i], What::kPutTag, tag(i));
  wait(ms(200));
  for (size_t i = 0; i < 3; ++i) {
    const std::string key = metadata::state::kTags.key(shard_, {repository_, *TagName::parse(tag(i))});
    // With the row still cached, the last replica goes on writing to the corrupt range.
    voters_[i]->process().corrupt(key, key + '\0',
                                  {.family = kv::Family::kTag, .from = key, .to = key + '\0', .table = tag(i)},
                                  i < 2 || random.chance(0.5));
  }
  for (size_t i = 0; i < 6; ++i) {
    wait(up_to(random, ms(15)));
    start(*voters_[random.below(3)], What::kPutTag, tag(i), ms(3'000), [](bool) {});
  }
  for (const Node* node : voters_)
    await("all replicas are repaired", [&] { return !node->process().store().is_corrupt() && !node->fenced(shard_); });
  for (size_t i = 0; i < 3; ++i) request(*voters_[i], What::kGetTag, tag(i));
}

/// A follower's disk loses an acknowledged entry, and the node is back before the leader has noticed the crash.
void Drills::lose_syncs() {
  invariant_ = "36 lost syncs";
  Node &leader = *voters_[0], &node = *voters_[1];
  const Term term = leader.core(shard_)->view().term;
  const Rows earlier = node.process().store().durable_rows();
  const uint64_t elections = world_.oracle->elections();
  request(leader, What::kPutTag);
  wait(ms(20) + up_to(world_.fault_random, ms(100)));
  if (world_.oracle->elections() != elections) return;  // Raft does not survive a forgotten vote
  node.crash(true);
  world_.oracle->disk_changed(node.number());
  node.restore(earlier);
  node.defects.lost_syncs = true;
  node.start();
  // Only the leader that received the acknowledgement can tell.
  await("the node exits", [&] { return node.last_exit == kLostSynced || leader.core(shard_)->view().term != term; });
  replace_disk_(node.number());
}

/// A read is the only request on a node whose applier hangs. NodePort checks its deadline.
void Drills::stall_read() {
  invariant_ = "37 deadlines";
  voters_[1]->faults.apply_stalled_until = world_.events.now() + ms(2'000);
  request(*voters_[0], What::kPutTag);
  start(*voters_[1], What::kGetTag, "t0", ms(200), [](bool) {});
}

/// A rolling upgrade, then an attempt to roll one node back.
void Drills::upgrade() {
  invariant_ = "34 version halts";
  Node& first = *voters_[0];
  const auto install = [this](Node& node, uint32_t version) {
    group::NodeHealth& health = node.process().engine().health();
    for (int poll = 0; poll < 10 && health.drain(true) > 0; ++poll) wait(ms(20));
    health.finish_drain();
    node.version = version;
    restart(node);
    wait(ms(100));
  };
  install(first, group::kKnownVersion);
  group::Engine& engine = first.process().engine();
  for (const auto& node : world_.nodes) {
    if (node.get() == &first || !world_.membership.in_ring(node->number())) continue;
    require(!engine.ring_changes().raise_version(group::kKnownVersion), invariant_,
            "the version can be raised while an old binary runs");
    install(*node, group::kKnownVersion);
  }
  await("the version can be raised",
        [&] { return engine.ring_changes().raise_version(group::kKnownVersion).has_value(); });
  const auto pending = std::make_shared<group::Pending>();
  pending->deadline = MonotonicTime::max();
  pending->finish = [](const Result<std::string>&) {};
  engine.propose(kSystemShard, encode(group::SystemCommand(*engine.ring_changes().raise_version(group::kKnownVersion))),
                 pending);
  await("the version is raised", [&] { return engine.topology().ring()->version == group::kKnownVersion; });
  wait(ms(100));
  install(*voters_[1], group::kPreviousVersion);
  for (const group::PeerStatus& peer : engine.status().peers())
    require(!peer.up || node_of(peer.label) != voters_[1]->number(), invariant_, "an old binary was admitted");
  install(*voters_[1], group::kKnownVersion);
}

}  // namespace kraken::sim::whole
