#include "consensus/group/membership/admission.h"

#include <utility>

#include "consensus/group/mutants.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kClaimLife = std::chrono::seconds(30);  // a rejected node redials every second

}  // namespace

Admission::Admission(Context& context, Peers& peers, Topology& topology, Formation& formation,
                     const LoadedIdentity& loaded)
    : context_(context),
      peers_(peers),
      topology_(topology),
      formation_(formation),
      hashstate_hash_(hash_of(wish_of(context.options.members))),
      starts_(loaded.peers),
      durable_starts_(loaded.peers) {}

PeerMemory Admission::self() const {
  const Identity& identity = context_.identity;
  return {.incarnation = identity.incarnation, .boot_epoch = identity.boot_epoch, .run = identity.run};
}

Incarnation Admission::cluster_id() const { return topology_.formed() ? topology_.state().cluster_id : Incarnation{}; }

std::string Admission::shown_ring() const {
  std::string ring = topology_.formed() ? topology_.encoded_state() : std::string();
  if (ring.size() > kShownRingMax) ring.clear();
  return ring;
}

Hello Admission::hello(std::size_t peer, Hello::Purpose purpose) const {
  const NodeOptions& options = context_.options;
  return {.purpose = purpose,
          .token = options.cluster_token,
          .from = options.label,
          .to = peers_[peer].label,
          .shards = options.shards,
          .members = hashstate_hash_,
          .cluster_id = cluster_id(),
          .self = self(),
          .earlier = context_.identity.earlier,
          .knows = context_.tuning.known_version,
          .recovery_epoch = topology_.recovery_epoch(),
          .replace = options.replace,
          .ring = shown_ring()};
}

void Admission::on_hello(const Hello& hello, std::function<void(Welcome)> done) {
  context_.read_clock();
  Welcome welcome{.label = context_.options.label,
                  .cluster_id = cluster_id(),
                  .self = self(),
                  .earlier = context_.identity.earlier,
                  .knows = context_.tuning.known_version,
                  .recovery_epoch = topology_.recovery_epoch()};
  if (const auto checked = check(hello); !checked) {
    welcome.reason = checked.error().detail;
    if (std::exchange(logged_refusals_[hello.from.substr(0, 255)], welcome.reason) != welcome.reason)
      log::warn("raft.refuse", "from={} reason=\"{}\"", hello.from, welcome.reason);
    if (logged_refusals_.size() > kNodesMax) logged_refusals_.clear();
    // A binary that is refused for its version cannot decode the ring, and would report that instead of the reason.
    if (hello.token == context_.options.cluster_token && check_version(hello.from, hello.knows))
      welcome.ring = shown_ring();
    return done(std::move(welcome));
  }
  formation_.heard_of_cluster(hello.cluster_id, hello.recovery_epoch);
  if (!is_recorded(hello.from, hello.self))
    return record(hello.from, hello.self, [this, hello, done] { on_hello(hello, done); });
  PeerInfo& peer = peers_[*peers_.find(hello.from)];
  peer.version = hello.knows;
  if (hello.purpose == Hello::Purpose::kRaft) {
    peer.inbound = hello.self.incarnation;
    peer.aside = false;  // it repeats that on each connection
  }
  welcome.accepted = true;
  done(std::move(welcome));
}

void Admission::on_welcome(std::size_t peer, const Welcome& welcome, std::function<void(Result<>)> done) {
  context_.read_clock();
  formation_.heard_of_cluster(welcome.cluster_id, 0);  // even a rejection shows that a cluster exists
  if (const auto checked = check(peer, welcome); !checked) return done(checked);
  formation_.heard_of_cluster(welcome.cluster_id, welcome.recovery_epoch);
  if (!is_recorded(welcome.label, welcome.self))
    return record(welcome.label, welcome.self, [this, peer, welcome, done] { on_welcome(peer, welcome, done); });
  peers_[peer].outbound = welcome.self.incarnation;
  peers_[peer].version = welcome.knows;
  done({});
}

bool Admission::is_recorded(const std::string& label, const PeerMemory& other) const {
  const auto& starts = mutant(Mutant::kHandshakeBeforeSync) ? starts_ : durable_starts_;
  const auto known = starts.find(label);
  return known != starts.end() && encode(known->second) == encode(other);
}

/// A peer's start must be durable before any exchange, so that an older copy of it is recognised even after a crash
/// here. Callers repeat their checks afterwards, because the ring may have changed.
void Admission::record(const std::string& label, const PeerMemory& other, Work then) {
  starts_[label] = other;
  kv::Batch batch;
  batch.put(kv::Family::kRaft, peer_key(label), encode(other));
  context_.persist(std::move(batch), [this, label, other, next = std::move(then)]() mutable {
    durable_starts_[label] = other;
    next();
  });
}

Result<> Admission::check(const Hello& hello) {
  const NodeOptions& options = context_.options;
  if (hello.token != options.cluster_token) return fail(Code::kDenied, "the cluster token does not match");
  if (hello.to != options.label)
    return fail(Code::kDenied, "expected to reach {}, but reached {}; check the addresses in the hashstate", hello.to,
                options.label);
  KR_CHECK(check_version(hello.from, hello.knows));
  if (hello.shards != options.shards)
    return fail(
        Code::kDenied,
        "the connecting node has {} shards, but {} has {}; raft.shards cannot change after the cluster has formed",
        hello.shards, options.label, options.shards);
  if (!topology_.formed() && hello.cluster_id.empty() && hello.members != hashstate_hash_)
    return fail(Code::kDenied, "its hashstate differs from that of {}; configure the same hashstate on all nodes",
                options.label);
  KR_CHECK(check_recovery(hello.from, hello.cluster_id, hello.recovery_epoch));
  if (const auto learned = learn_ring(hello.from, hello.self, hello.recovery_epoch, hello.ring); !learned)
    return fail(Code::kDenied, "cannot decode the connecting node's ring: {}", learned.error().to_string());
  if (auto member = check_member(hello.from, hello.cluster_id, hello.self.incarnation); !member) {
    if (hello.replace && claims_.contains(hello.from)) replace_requests_.insert(hello.from);
    return member;
  }
  return check_start(hello.from, hello.self, hello.earlier);
}

Result<> Admission::check(std::size_t peer, const Welcome& welcome) {
  const Member dialled = context_.network.dialled(peer);
  KR_CHECK(learn_ring(welcome.label, welcome.self, welcome.recovery_epoch, welcome.ring));
  KR_CHECK(check_version(welcome.label, welcome.knows));
  if (!welcome.accepted) return fail(Code::kDenied, "{} rejected this node: {}", dialled.label, welcome.reason);
  if (welcome.label != dialled.label)
    return fail(Code::kDenied, "{}:{} identifies as {}, but the hashstate lists {} at that address", dialled.host,
                dialled.port, welcome.label, dialled.label);
  KR_CHECK(check_member(welcome.label, welcome.cluster_id, welcome.self.incarnation));
  KR_CHECK(check_start(welcome.label, welcome.self, welcome.earlier));
  return check_recovery(welcome.label, welcome.cluster_id, welcome.recovery_epoch);
}

/// A node that was down while the others were replaced would reject them all, so it first takes a newer ring from the
/// handshake. Both sides must be in that ring.
Result<> Admission::learn_ring(const std::string& label, const PeerMemory& other, std::uint64_t recovery_epoch,
                               std::string_view shown) {
  if (!topology_.formed() || shown.empty() || recovery_epoch != topology_.recovery_epoch()) return {};
  KR_TRY(SystemState state, decode_system_state(shown));
  if (state.has(label, other.incarnation) && state.has(context_.options.label, context_.identity.incarnation))
    topology_.update(std::move(state));
  return {};
}

Result<> Admission::check_version(const std::string& label, std::uint32_t version) const {
  if (version < kPreviousVersion)
    return fail(Code::kDenied,
                "{} runs a release before 0.7.0, which cannot share a cluster with this one; stop all nodes, install "
                "this release on each, and start them",
                label);
  if (version >= topology_.cluster_version()) return {};
  return fail(Code::kDenied,
              "{} runs an older binary (version {}) than the cluster needs since `kraken rollout finish` (version {}); "
              "on {}, install the binary that the other nodes run and restart with the same directories",
              label, version, topology_.cluster_version(), label);
}

Result<> Admission::check_recovery(const std::string& label, const Incarnation& cluster,
                                   std::uint64_t recovery_epoch) const {
  if (cluster.empty() || recovery_epoch >= topology_.recovery_epoch()) return {};
  return fail(Code::kDenied,
              "the cluster was recovered from quorum loss without {} (its recovery epoch is {}, the cluster's is {}), "
              "so its data may conflict with later writes. On {}, run `kraken repair --set-aside --data "
              "<metadata.path>`, then start it with --replace",
              label, recovery_epoch, topology_.recovery_epoch(), label);
}

Result<> Admission::check_member(const std::string& label, const Incarnation& cluster, const Incarnation& incarnation) {
  const std::string& own = context_.options.label;
  if (label == own)
    return fail(Code::kDenied, "two nodes have the label {}; labels in the hashstate must be unique", label);
  if (!peers_.find(label)) return fail(Code::kDenied, "the label {} is not in the hashstate of {}", label, own);
  if (!topology_.formed()) return {};
  const SystemState& state = topology_.state();
  if (!cluster.empty() && cluster != state.cluster_id)
    return fail(Code::kDenied, "{} belongs to another cluster ({}) than {} ({})", label, cluster.hex(), own,
                state.cluster_id.hex());
  const RingNode* row = state.active(label);
  if (row && row->incarnation != incarnation && !mutant(Mutant::kWipedKeepsId)) {
    claims_[label] = {.incarnation = incarnation, .seen = context_.now()};
    return fail(Code::kDenied,
                "the metadata directory of {} (incarnation {}) is not the registered one ({}): its disk was replaced, "
                "or two nodes have this label. It cannot vote safely. Restore the old directory or, if that is "
                "permanently lost and a majority of the nodes is running, run: kraken repair replace {}",
                label, incarnation.hex(), row->incarnation.hex(), label);
  }
  if (row || topology_.in_hashstate(label) || state.has(label, incarnation)) return {};
  return fail(Code::kDenied, "{} is not in the ring, nor in the hashstate of {}; if it was removed, it is safe to stop",
              label, own);
}

Result<> Admission::check_start(const std::string& label, const PeerMemory& other,
                                std::span<const std::uint32_t> earlier) const {
  const auto known = starts_.find(label);
  if (known == starts_.end() || mutant(Mutant::kStaleBootAccepted)) return {};
  const PeerMemory& last = known->second;
  if (last.incarnation != other.incarnation) {
    // A guest may change its directory, but not while the previous one is in use.
    if (!peers_.connected(*peers_.find(label))) return {};
    return fail(Code::kDenied, "two nodes have the label {}: another one, with incarnation {}, is connected", label,
                last.incarnation.hex());
  }
  switch (judge_start(last, other, earlier)) {
    case Start::kSame:
    case Start::kLater:
      break;
    case Start::kOlder:
    case Start::kForked:
      return fail(Code::kDenied,
                  "{} runs with an older copy of its metadata directory (boot {}, last seen at boot {}) and may have "
                  "lost votes and acknowledged writes. Move the directory aside and start the node with --replace",
                  label, other.boot_epoch, last.boot_epoch);
    case Start::kTwin:
      return fail(Code::kDenied, "two processes run as {} with copies of one metadata directory; stop one of them",
                  label);
    case Start::kUnknown:
      return fail(
          Code::kDenied,
          "{} has restarted {} times since it last connected to this node, so its metadata directory cannot be "
          "verified. On {}, run `kraken repair --set-aside --data <metadata.path>`, then start it with --replace",
          label, other.boot_epoch - last.boot_epoch, label);
  }
  return {};
}

std::optional<Incarnation> Admission::claimant(const std::string& label) const {
  const auto claim = claims_.find(label);
  if (claim == claims_.end() || context_.now() - claim->second.seen > kClaimLife) return std::nullopt;
  return claim->second.incarnation;
}

}  // namespace kraken::group
