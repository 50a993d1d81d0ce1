#include "tests/sim/whole/cluster.h"

#include <algorithm>

#include <fmt/format.h>

#include "consensus/raft/quorum.h"
#include "tests/sim/partition.h"
#include "tests/sim/whole/drills.h"
#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

using namespace raft;
using raft::raw;

namespace {

Options options_of(uint64_t seed, const Reduction& reduction) {
  Random r(mix(seed, 1));  // the streams of adjacent seeds are the same but for a shift
  return Options::draw(r, reduction);
}

std::string words(const Options& o) {
  std::string faults;
  for (size_t f = 0; f < o.weight.size(); f++)
    if (o.weight[f] != 0) faults += fmt::format(" {}:{}", kFaultNames[f], o.weight[f]);
  return fmt::format(
      "nodes {} of {} data shards {} membership {} {} delay_max {} us loss {} repeat {} corrupt {} slow {} sync_max {} us apply_max {} us maintenance {} ms keep {} "
      "append {} B inflight {} tail {} B clients {} patience {} ms faults every {} ms:{}",
      o.founders, o.nodes, o.shards, o.membership, o.link.ordered ? "ordered" : "unordered", o.link.delay_max.count() / 1000, o.link.loss, o.link.repeat, o.link.corrupt,
      o.link.slow, o.sync_max.count() / 1000, o.apply_max.count() / 1000, o.maintenance.count() / 1'000'000, o.log_keep, o.raft.max_append_bytes, o.raft.max_inflight_msgs,
      o.raft.max_tail_bytes, o.clients, o.client_patience.count() / 1'000'000, o.fault_gap.count() / 1'000'000, faults);
}

}  // namespace

Cluster::Cluster(uint64_t seed, const Reduction& reduction, bool verbose)
    : loop_(make_virtual_loop()), world_(options_of(seed, reduction), mix(seed, 2), *loop_), handlers_(world_, loop_),
      operator_(world_, [this](size_t node, Time max) { restart(node, max); }, [this] { return nothing_lost(); }), reduction_(reduction), lost_(world_.options.nodes),
      images_(world_.options.nodes), favourite_(world_.options.clients) {
  world_.verbose = verbose;
  if (verbose) fmt::print("{}\n", words(world_.options));
  world_.crashed = [this](size_t node) { crashed(node); };
  world_.history = std::make_unique<History>(world_.events, world_.groups());
  if (world_.options.backend) backing_ = std::make_unique<Backing>(world_, loop_, *world_.history, seed ^ 0xbac4);
  world_.backing = backing_.get();
  if (world_.options.garbage) {
    kept_tags_ = std::make_unique<KeptTags>(*world_.history);
    undeleted_tags_ = std::make_unique<UndeletedTags>(*kept_tags_);
    cached_images_ = std::make_unique<CachedImages>(*undeleted_tags_);
    images_with_garbage_ = std::make_unique<Images>(*cached_images_);
  }
  CommitListener& listener = backing_               ? static_cast<CommitListener&>(*backing_)
                             : images_with_garbage_ ? static_cast<CommitListener&>(*images_with_garbage_)
                                                    : *world_.history;
  world_.oracle = std::make_unique<Oracle>(world_.options.nodes, world_.shards, world_.directory, world_.membership, listener);
  operator_.form();
}

RunResult Cluster::run() {
  for (auto& n : world_.nodes) n->start();
  if (world_.fault_random.chance(0.3) && !reduction_.without_fault(Fault::kCrash)) disturb_formation();
  if (backing_) backing_->start();
  for (size_t c = 0; c < world_.options.clients; c++) world_.events.after(world_.delay(ms(300)), [this, c] { client(c); });
  world_.events.after(world_.delay(world_.options.fault_gap * 2), [this] { fault(); });
  world_.events.run_until(world_.options.faults_until);
  calm();
  must_converge();
  must_serve();
  if (world_.options.drill != Drill::kNone) {
    Drills(world_, handlers_, [this](size_t node) { wipe(node); }).run(world_.options.drill);
    must_converge();
    must_serve();
  }
  settle();
  RunResult r;
  r.trace = world_.trace;
  r.steps = world_.steps;
  r.elections = world_.oracle->elections();
  r.commits = world_.oracle->commits();
  r.writes = world_.history->writes();
  r.reads = world_.history->reads();
  r.snapshots = world_.snapshots;
  r.faults = faults_;
  r.unknown = world_.history->unknown();
  r.searched = world_.history->searched();
  r.compared = world_.oracle->compared();
  r.altered = world_.corrupt_rejected;
  r.rings = world_.membership.rings();
  r.configurations = world_.membership.changes();
  r.ended = world_.events.now();
  return r;
}

// ---- clients ----

void Cluster::client(size_t which) {
  if (world_.calm) return;
  Random& r = world_.work_random;
  using What = Handlers::What;
  static constexpr What kMix[] = {What::kPutTag, What::kPutTag, What::kPutTag, What::kPutTag, What::kGetTag, What::kGetTag, What::kGetTag, What::kGetTag,
                                  What::kSwapTag, What::kSwapTag, What::kSwapTag, What::kDeleteTag, What::kPushManifest, What::kRaceMetainfo, What::kAddTask,
                                  What::kAddTask, What::kWorkTask, What::kWorkTask, What::kAnnounce, What::kListTags};
  Handlers::Request request{.what = kMix[r.below(std::size(kMix))],
                            .client = which,
                            .node = r.chance(0.8) ? favourite_[which] : r.below(world_.nodes.size()),
                            .repository = fmt::format("r{}", r.below(world_.options.repositories)),
                            .tag = fmt::format("t{}", r.below(world_.options.tags)),
                            .number = r.next() >> 20,
                            .patience = world_.options.client_patience};
  if (backing_ && r.chance(0.8)) {
    static constexpr What kBacked[] = {What::kPushImage, What::kPushImage, What::kPushImage, What::kPullTag, What::kDeleteTag, What::kDeleteTag};
    request.what = kBacked[r.below(std::size(kBacked))];
    request.repository = "b0";
  }
  const Time gap = Time{static_cast<int64_t>(r.below(static_cast<uint64_t>(world_.options.client_gap.count()) * 2))};
  if (images_with_garbage_ && r.chance(0.5)) {
    static constexpr What kShared[] = {What::kPushShared, What::kPushShared, What::kPushShared, What::kDeleteShared, What::kDeleteShared,
                                       What::kDeleteLayer, What::kSweepGarbage, What::kSweepGarbage, What::kSweepGarbage, What::kSweepGarbage,
                                       What::kAddTags, What::kRunGarbage, What::kPushOld, What::kPushOld, What::kWalkOld, What::kWalkOld,
                                       What::kUndeleted, What::kUndeleted, What::kCached, What::kCached};
    request.what = kShared[r.below(std::size(kShared))];
  }
  handlers_.start(std::move(request), [this, which, gap](bool ok) {
    if (!ok) favourite_[which] = (favourite_[which] + 1) % world_.nodes.size();  // tries elsewhere
    world_.events.after(gap + us(100), [this, which] { client(which); });
  });
}

// ---- faults ----

Node* Cluster::leader(ShardId shard) {
  Node* best = nullptr;
  for (auto& n : world_.nodes) {
    const Core* core = n->core(shard);
    if (core != nullptr && core->view().is_leader && (best == nullptr || core->view().term > best->core(shard)->view().term)) best = n.get();
  }
  return best;
}

Node& Cluster::any() { return *world_.nodes[world_.fault_random.below(world_.nodes.size())]; }

void Cluster::fault() {
  if (world_.calm || faults_ >= reduction_.faults_max) return;
  Random& r = world_.fault_random;
  uint64_t sum = 0;
  for (uint32_t w : world_.options.weight) sum += w;
  if (sum == 0) return;
  uint64_t pick = r.below(sum);
  size_t kind = 0;
  while (pick >= world_.options.weight[kind]) pick -= world_.options.weight[kind++];
  faults_++;
  inject(static_cast<Fault>(kind));
  if (Node& n = any(); n.up()) what_status_lacks(n);  // status must work in any state
  world_.events.after(Time{static_cast<int64_t>(r.below(static_cast<uint64_t>(world_.options.fault_gap.count()) * 2))}, [this] { fault(); });
}

void Cluster::inject(Fault f) {
  Random& r = world_.fault_random;
  const Time now = world_.events.now();
  const auto within = [&](Time max) { return Time{static_cast<int64_t>(r.below(static_cast<uint64_t>(max.count()) + 1))}; };
  if (world_.verbose) fmt::print("{:>9} us fault {}: {}\n", now.count() / 1000, faults_, kFaultNames[static_cast<size_t>(f)]);
  switch (f) {
    case Fault::kPartition:
      if (r.chance(0.35)) world_.links.heal();
      else partition();
      break;
    case Fault::kClog: {
      const size_t a = r.below(world_.nodes.size()), b = r.below(world_.nodes.size());
      if (a != b) world_.links.clog(a, b, now + within(ms(2'000)));
      break;
    }
    case Fault::kDropKind:
      world_.dropped_kind = r.below(std::variant_size_v<Message>);
      world_.events.after(within(ms(1'500)), [this] { world_.dropped_kind.reset(); });
      break;
    case Fault::kCrash:
      crash_some();
      break;
    case Fault::kFreeze:
      if (r.chance(0.15)) {
        for (auto& n : world_.nodes) n->freeze(now + within(ms(1'500)));
      } else {
        Node* who = leader(any_shard());
        if (who == nullptr || r.chance(0.4)) who = &any();
        who->freeze(now + within(ms(2'000)));
      }
      break;
    case Fault::kJump:
      any().jump(within(ms(r.chance(0.2) ? 3'600'000 : 2'000)));
      break;
    case Fault::kSlowDisk:
      any().faults.disk_stalled_until = now + within(ms(1'000));
      break;
    case Fault::kSyncFails: {
      Node& n = any();
      if (n.up()) n.process().store().fail_next_sync(true);
      break;
    }
    case Fault::kDiskFull: {
      Node& n = any();
      n.faults.disk_full = true;
      n.faults.disk_critical = r.chance(0.3);
      world_.events.after(within(ms(2'000)), [&n] { n.faults.disk_full = false; });
      break;
    }
    case Fault::kRot:
      rot(any().number());
      break;
    case Fault::kWipe: {
      const size_t n = any().number();
      if (!expendable(n)) break;
      lose(n);
      wipe(n);
      break;
    }
    case Fault::kRestore:
      restore_old(any().number());
      break;
    case Fault::kSlowApply:
      any().faults.apply_slow_until = now + within(ms(2'000));
      break;
    case Fault::kTransfer: {
      const ShardId shard = any_shard();
      Node* l = leader(shard);
      if (l == nullptr) break;
      const auto peers = l->core(shard)->peers();
      if (!peers.empty()) l->transfer(shard, world_.directory.find(shard, peers[r.below(peers.size())].id)->node);
      break;
    }
    case Fault::kMembership:
      if (world_.formed()) operator_.change();
      break;
    case Fault::kHold:
      hold_back();
      break;
    case Fault::kCutLink: {
      const size_t a = any().number(), b = any().number();
      world_.links.set_cut(a, b, true);
      world_.links.set_cut(b, a, true);
      break;
    }
    case Fault::kBurst:
      burst();
      break;
    case Fault::kBadRows:
      corrupt_rows(any());
      break;
    case Fault::kOldBinary: {
      Node& n = any();
      n.faults.old_binary = true;
      world_.events.after(within(ms(3'000)), [this, &n] {
        if (n.faults.old_binary) restart(n.number(), ms(100));
      });
      break;
    }
    case Fault::kAmbush:
      world_.ambush_until = now + within(ms(3'000));
      break;
    case Fault::kCount:
      break;
  }
}

void Cluster::partition() {
  Random& r = world_.fault_random;
  const size_t n = world_.nodes.size();
  if (n == 1) return;
  Node* l = leader(any_shard());
  const size_t victim = l != nullptr && r.chance(0.6) ? l->number() : r.below(n);
  sim::partition(world_.links, n, victim, 6, r);
}

/// A cluster forms within a few syncs, long before the first regular fault.
void Cluster::disturb_formation() {
  Random& r = world_.fault_random;
  for (int i = 0; i < 3; i++)
    world_.events.after(up_to(r, 5 * (world_.options.sync_max + world_.options.link.delay_max)), [this, &r] {
      Node& n = any();
      if (r.chance(0.7)) return restart(n.number(), ms(20));
      n.faults.disk_stalled_until = world_.events.now() + up_to(r, ms(100));
    });
}

void Cluster::burst() {
  for (size_t i = 0; i < 12; i++)
    world_.events.after(up_to(world_.fault_random, ms(10)), [this, i, node = any().number()] {
      handlers_.start({.what = Handlers::What::kPutTag, .client = 100 + i, .node = node, .repository = "r0", .tag = fmt::format("b{}", i), .number = 1, .patience = ms(1'000)}, [](bool) {});
    });
}

bool Cluster::any_corrupt() const {
  return std::ranges::any_of(world_.nodes, [](const auto& n) { return n->up() && n->process().store().is_corrupt(); });
}

/// The ring's row, or one family of a data shard. The gap may extend over all shards.
void Cluster::corrupt_rows(Node& node) {
  const ShardId shard = any_shard();
  if (node.core(shard) == nullptr || !expendable(node.number())) return;
  Random& r = world_.fault_random;
  const std::string from = shard == kSystemShard ? group::system_state_key() : kv::shard_prefix(shard), to = kv::after_prefix(from);
  kv::Gap gap{.family = shard == kSystemShard ? kv::Family::kSession : kv::family_at(r.between(1, 7)), .from = from, .to = to, .table = "simulated"};
  if (r.chance(0.3)) {
    gap.from.clear();
    gap.to = kv::shard_prefix(kv::kNodeShard);
  }
  node.process().corrupt(from, to, std::move(gap), r.chance(0.8));
}

void Cluster::crash_some() {
  Random& r = world_.fault_random;
  const bool all = r.chance(0.12);
  const bool now = all || r.chance(0.25);
  Node* l = leader(any_shard());
  const size_t one = l != nullptr && r.chance(0.3) ? l->number() : r.below(world_.nodes.size());
  for (size_t i = 0; i < world_.nodes.size(); i++) {
    Node& n = *world_.nodes[i];
    if (!(all || i == one) || !n.up()) continue;
    if (now) {
      n.crash(r.chance(0.3));
      crashed(i);
    } else {
      n.faults.crash_point = static_cast<Point>(r.between(1, static_cast<uint64_t>(Point::kCount) - 1));
    }
  }
}

void Cluster::crashed(size_t node) {
  Random& r = world_.fault_random;
  if (world_.nodes[node]->defects.lost_syncs) return;  // it must not start again
  restart_later(node, ms(r.chance(0.5) ? 200 : 2'000));
}

/// As an operator does who has changed the configuration.
void Cluster::restart(size_t node, Time max) {
  Node& n = *world_.nodes[node];
  if (!n.up()) return;
  n.crash();
  restart_later(node, max);
}

void Cluster::restart_later(size_t node, Time max) {
  world_.events.after(world_.delay(max), [this, node, crashed = &world_.nodes[node]->process()] {
    Node& n = *world_.nodes[node];
    if (dead_ == node || n.status() != Node::Status::kDown) return;
    if (world_.calm && &n.process() != crashed) return;  // it has restarted since, and a drill may need it to stay down
    n.start();
    if (!world_.calm && world_.fault_random.chance(0.03)) n.faults.crash_point = Point::kAfterBoot;
    if (n.status() != Node::Status::kRefusesToStart) return;
    // The operator moves the folder aside and lets the node join again.
    lose(node);
    world_.events.after(ms(200), [this, node] { wipe(node); });
  });
}

/// Whether the cluster keeps its promises without this node's disk: every shard has a leader that has said so lately, one
/// settled configuration, and in it a majority of disks besides this one on which nothing is wrong. Never the same record on a quorum.
bool Cluster::expendable(size_t node) {
  for (const bool lost : lost_)
    if (lost) return false;
  // A ring of two needs both, and one that was proposed may still come.
  if (world_.small_ring_configured || !world_.formed() || any_corrupt()) return false;
  for (size_t g = 0; g < world_.groups(); g++) {
    const ShardId shard{static_cast<uint16_t>(g)};
    const Node* l = leader(shard);
    if (l == nullptr) return false;
    const Core& core = *l->core(shard);
    const auto v = core.view();
    if (!v.serving || core.conf().joint() || !(core.conf_at(v.commit) == core.conf())) return false;
    bool votes = false;
    for (const ReplicaId id : members(core.conf())) {
      const Directory::Replica* replica = world_.directory.find(shard, id);
      if (replica == nullptr || replica->gone) return false;
      votes = votes || (replica->node == node && is_voter(core.conf(), id));
    }
    if (votes && core.conf().voters.size() < 3) return false;
    // Nor may the voters that are on their way be too few without it.
    const Placement target = world_.membership.target(shard);
    const bool wanted = std::ranges::any_of(target.voters, [&](uint32_t member) { return world_.membership.state().member(member)->label == label_of(node); });
    if (wanted && target.voters.size() < 3) return false;
    // Another node might still lead, or be about to, under a configuration of its own.
    for (const auto& other : world_.nodes) {
      const Core* theirs = other->core(shard);
      if (theirs != nullptr && theirs->view().is_leader && other.get() != l) return false;
    }
  }
  return true;
}

/// No disk is gone that a shard still counts.
bool Cluster::nothing_lost() {
  if (std::ranges::find(lost_, true) != lost_.end() || any_corrupt()) return false;
  for (size_t g = 0; g < world_.groups(); g++) {
    const ShardId shard{static_cast<uint16_t>(g)};
    for (const ReplicaId id : members(world_.membership.conf(shard)))
      if (world_.directory.find(shard, id)->gone) return false;
  }
  return true;
}

void Cluster::lose(size_t node) {
  if (lost_[node]) return;
  lost_[node] = true;
  Node& n = *world_.nodes[node];
  if (n.up()) n.crash();
}

/// An empty disk: a new incarnation, no replicas; the leaders find out and put new ones there.
void Cluster::wipe(size_t node) {
  Node& n = *world_.nodes[node];
  if (n.up()) n.crash();
  const Incarnation old = n.incarnation();
  world_.oracle->disk_changed(node);
  world_.directory.lost(old);
  n.wipe();
  images_[node].reset();
  lost_[node] = false;
  world_.events.after(world_.delay(ms(500)), [this, node] {
    if (dead_ != node && world_.nodes[node]->status() != Node::Status::kUp) world_.nodes[node]->start();
  });
}

void Cluster::rot(size_t node) {
  Node& n = *world_.nodes[node];
  if (!n.up() || !expendable(node)) return;
  n.crash();
  if (n.damage(world_.fault_random)) lost_[node] = true;
  restart_later(node, ms(300));
}

void Cluster::restore_old(size_t node) {
  Node& n = *world_.nodes[node];
  auto& image = images_[node];
  if (!n.up()) return;
  if (!image || image->incarnation != n.incarnation()) {
    image = Image{n.process().store().durable_rows(), n.incarnation(), n.identity().boot_epoch};
    return;
  }
  // Peers must have met a later start of the node than the image's next one would be: else nobody can know.
  for (const auto& other : world_.nodes) {
    if (other.get() == &n) continue;
    const auto memory = other->up() ? other->knows(node) : std::nullopt;
    if (!memory || memory->incarnation != image->incarnation || memory->boot_epoch < image->boot_epoch + 1) return;
  }
  // Nor can a node know that was alone when the copy was made: it needs nobody's vote.
  const Rows& rows = image->rows;
  for (size_t g = 0; g < world_.groups(); g++) {
    const auto log = group::load_log(rows, ShardId{static_cast<uint16_t>(g)});
    if (!log) continue;
    bool alone = log->boot.conf.voters.size() < 2;
    for (const auto& conf : log->boot.confs) alone = alone || conf.conf.voters.size() < 2;
    if (alone) return;
  }
  if (!expendable(node)) return;
  lose(node);
  world_.oracle->disk_changed(node);
  n.restore(image->rows);
  n.defects.rolled_back = true;
  image.reset();
  restart_later(node, ms(100));
  // Whoever is refused is started again, and each start counts in the copy, too.
  for (uint64_t again = world_.fault_random.below(4); again > 0; again--)
    world_.events.after(ms(350 * again), [this, node] {
      if (!lost_[node] || !world_.nodes[node]->up()) return;
      world_.nodes[node]->crash();
      restart_later(node, ms(50));
    });
  world_.events.after(ms(1'500), [this, node] { wipe(node); });
}

// ---- the calm ----

void Cluster::calm() {
  world_.calm = true;
  if (backing_) backing_->calm();
  world_.links.heal();
  world_.links.quality = {};
  world_.dropped_kind.reset();
  world_.ambush_until = {};
  world_.options.sync_max = ms(2);
  world_.options.sync_stall = 0;
  world_.options.apply_max = ms(1);
  world_.options.late_timer = us(100);
  for (const auto& n : world_.nodes) {
    if (n->faults.old_binary) n->crash();
    n->faults = {};
    n->process().store().fail_next_sync(false);
    if (n->status() == Node::Status::kDown) restart_later(n->number(), ms(50));
  }
  for (const Time until = world_.events.now() + world_.options.calm_for; !world_.formed(); world_.events.run_until(world_.events.now() + ms(200)))
    require(world_.events.now() < until, "30 formation", "the cluster does not form");
  Random& r = world_.fault_random;
  const size_t candidate = r.below(world_.nodes.size());
  // The ring is to be without it, so that its shards are moved away.
  const bool spare = !world_.membership.in_ring(candidate) || world_.membership.state().ring().size() >= 3;
  if (world_.nodes.size() >= 3 && r.chance(0.3) && spare && expendable(candidate)) dead_ = candidate;
  operator_.calm(dead_);
  if (world_.verbose) fmt::print("{:>9} us calm{}\n", world_.events.now().count() / 1000, dead_ ? fmt::format(", node {} stays dead", *dead_) : "");
  if (dead_) world_.nodes[*dead_]->crash();
}

void Cluster::print_replicas() {
  const auto list = [](const std::vector<ReplicaId>& ids) {
    std::string text;
    for (const ReplicaId id : ids) text += fmt::format(" {}", raw(id));
    return text;
  };
  for (size_t g = 0; g < world_.groups(); g++) {
    const ShardId shard{static_cast<uint16_t>(g)};
    std::string given;
    for (const auto& [id, r] : world_.directory.of(shard)) given += fmt::format(" {}@{}{}", raw(id), r.node, r.gone ? "(gone)" : "");
    std::string target;
    for (const uint32_t member : world_.membership.target(shard).voters) target += fmt::format(" {}", member);
    fmt::print("shard {} target members{} replicas{}\n", g, target, given);
    for (const auto& n : world_.nodes) {
      const Core* core = n->core(shard);
      if (core == nullptr) continue;
      const auto v = core->view();
      fmt::print("  node {} replica {} term {} role {} log [{}, {}] commit {} voters{} outgoing{} learners{}\n", n->number(), raw(core->self()), raw(v.term), static_cast<int>(v.role),
                 raw(v.first), raw(v.last), raw(v.commit), list(core->conf().voters), list(core->conf().outgoing), list(core->conf().learners));
    }
  }
}

std::string Cluster::what_is_missing() {
  for (size_t i = 0; i < world_.nodes.size(); i++)
    if (dead_ != i && !world_.nodes[i]->up()) return fmt::format("node {} is not up", i);
  if (handlers_.running() != 0) return fmt::format("{} requests have not ended", handlers_.running());
  for (size_t g = 0; g < world_.groups(); g++)
    if (std::string missing = what_shard_lacks(ShardId{static_cast<uint16_t>(g)}); !missing.empty()) return fmt::format("shard {} {}", g, missing);
  if (std::string missing = backing_ ? backing_->missing() : ""; !missing.empty()) return missing;
  if (std::string missing = operator_.missing(); !missing.empty()) return missing;
  for (const auto& n : world_.nodes) {
    if (!world_.membership.in_ring(n->number())) continue;
    if (n->process().store().is_corrupt()) return fmt::format("node {} has unreadable rows", n->number());
    if (std::string missing = what_status_lacks(*n); !missing.empty()) return fmt::format("node {} reports: {}", n->number(), missing);
  }
  return {};
}

/// What an operator would see.
std::string Cluster::what_status_lacks(Node& node) {
  group::StatusReporter& status = node.process().engine().status();
  std::string text = status.not_ready();
  if (const auto membership = status.membership(); membership.standing != "member" || !membership.settled) text += " unsettled: " + membership.standing;
  for (uint16_t g = 0; g < world_.groups(); g++) {
    const group::ShardStatus shard = status.shard(ShardId{g});
    text += shard.fenced;
    if (!shard.lacks.empty()) text += fmt::format(" shard {} lacks {}", g, shard.lacks.front());
  }
  return text;
}

std::string Cluster::what_shard_lacks(ShardId shard) {
  Node* l = leader(shard);
  if (l == nullptr || !l->core(shard)->view().serving) return "has no leader that serves";
  const Core& core = *l->core(shard);
  const ConfState& conf = core.conf();
  if (conf.joint()) return "is in a joint configuration";
  const auto equal = [](const std::vector<ReplicaId>& have, std::vector<uint32_t> want) {
    std::vector<uint32_t> numbers;
    for (const ReplicaId id : have) numbers.push_back(member_of(id));
    std::sort(numbers.begin(), numbers.end());
    std::sort(want.begin(), want.end());
    return numbers == want;
  };
  const Placement target = world_.membership.target(shard);
  if (!equal(conf.voters, target.voters) || !equal(conf.learners, target.learners))
    return fmt::format("has {} voters and {} learners and is not where the ring says", conf.voters.size(), conf.learners.size());
  const auto v = core.view();
  const auto all = members(conf);
  for (const ReplicaId id : all) {
    const Directory::Replica* replica = world_.directory.find(shard, id);
    const Core* theirs = replica == nullptr ? nullptr : world_.nodes[replica->node]->core(shard);
    if (theirs == nullptr || theirs->self() != id) return fmt::format("has no replica {}", raw(id));
    if (theirs->view().commit != v.commit || world_.nodes[replica->node]->applied(shard) != v.commit)
      return fmt::format("is applied to {} of {} by node {}", raw(world_.nodes[replica->node]->applied(shard)), raw(v.commit), replica->node);
  }
  // Who has left the ring may be stopped, whatever it still has.
  for (const auto& n : world_.nodes) {
    const Core* theirs = n->core(shard);
    if (theirs != nullptr && world_.membership.in_ring(n->number()) && !contains(all, theirs->self())) return fmt::format("has a replica at node {} that is in no configuration", n->number());
  }
  return {};
}

void Cluster::must_converge() {
  const Time until = world_.events.now() + world_.options.calm_for;
  std::string missing = "?";
  while (!missing.empty()) {
    operator_.steer();
    world_.events.run_until(world_.events.now() + ms(200));
    missing = what_is_missing();
    if (missing.empty() || world_.events.now() < until) continue;
    if (world_.verbose) print_replicas();
    violated("19 placement and liveness", "after everything was repaired " + missing);
  }
}

void Cluster::must_serve() {
  const Time until = world_.events.now() + world_.options.calm_for;
  // It works: a write and a read of each node, one after the other (with tiny limits two at once are too many); an asker without a
  // replica may take the time to find out that it asks a dead node.
  for (size_t i = 0; i < world_.nodes.size(); i++) {
    if (dead_ == i || !world_.membership.in_ring(i)) continue;
    for (const auto what : {Handlers::What::kPutTag, Handlers::What::kGetTag}) {
      std::optional<bool> answered;
      // What a client gave up on may fill tiny limits for a moment more: whoever is refused asks again.
      for (int tries = 0; tries < 5 && answered != true; tries++) {
        answered.reset();
        handlers_.start({.what = what, .client = 99, .node = i, .repository = fmt::format("r{}", i % world_.options.repositories), .tag = "t0", .number = 1, .patience = ms(3'000)},
                        [&answered](bool ok) { answered = ok; });
        while (!answered) world_.events.run_until(world_.events.now() + ms(20));
        if (!*answered) world_.events.run_until(world_.events.now() + ms(200));
      }
      if (!*answered) violated("19 placement and liveness", fmt::format("request {} at node {} is not answered by a quiet cluster", static_cast<int>(what), i));
    }
  }
  // And it rests: once what the faults left behind is over (a frozen process, a message on its way), nobody stands for election.
  const auto terms = [this] {
    std::vector<Term> all;
    for (size_t g = 0; g < world_.groups(); g++) {
      Node* l = leader(ShardId{static_cast<uint16_t>(g)});
      all.push_back(l == nullptr ? Term{} : l->core(ShardId{static_cast<uint16_t>(g)})->view().term);
    }
    return all;
  };
  for (bool rested = false; !rested;) {
    const auto before = terms();
    world_.events.run_until(world_.events.now() + ms(1'000));
    operator_.steer();
    const std::string missing = what_is_missing();
    rested = missing.empty() && terms() == before;
    if (!rested && world_.events.now() >= until) violated("19 placement and liveness", "a quiet cluster does not stay so " + missing);
  }
}

void Cluster::settle() {
  for (size_t g = 0; g < world_.groups(); g++) {
    const ShardId shard{static_cast<uint16_t>(g)};
    for (const auto& n : world_.nodes)
      if (n->core(shard) != nullptr) {
        n->process().engine().context().applier.flush();
        if (images_with_garbage_ && shard != kSystemShard) images_with_garbage_->settle(world_.shards, shard, n->rows());
      }
  }
  // What comes late from handlers whose clients went must have come by now: the patience of a request ends it.
  world_.history->settle();
  if (backing_) backing_->settle();
}

}  // namespace kraken::sim::whole
