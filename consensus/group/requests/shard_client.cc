#include "consensus/group/requests/shard_client.h"

#include <algorithm>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"
#include "src/base/codec.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kNoLeaderPause = std::chrono::milliseconds(20);
constexpr Duration kRetryPause = std::chrono::milliseconds(10);
constexpr Duration kBusyPause = std::chrono::milliseconds(50);
constexpr Duration kSystemTimeout = std::chrono::seconds(20);

std::unexpected<Error> leader_refusal(Reply::Outcome outcome) {
  if (outcome == Reply::Outcome::kDiskFull) return fail(Code::kDiskFull, "the shard leader's disk is full");
  return fail(Code::kOverloaded, "the shard leader has too many proposals in flight");
}

}  // namespace

bool ShardClient::admit(ShardId shard, const PendingPtr& pending, std::size_t queued, std::string_view what) {
  if (context_.stopped()) {
    context_.answers.add(pending, stopping());
    return false;
  }
  if (queued < context_.options.limits.requests_waiting) return true;
  reject(shard, pending, Code::kOverloaded, fmt::format("too many pending {} ({})", what, queued));
  return false;
}

void ShardClient::reject(ShardId shard, const PendingPtr& pending, Code code, std::string_view why) {
  context_.answers.add(pending, fail(code, "shard {}: {}", shard.value(), why));
}

void ShardClient::propose(ShardId shard, std::string command, PendingPtr pending) {
  auto& waiting = shards_[shard.value()].waiting;
  if (!admit(shard, pending, waiting.size(), "proposals")) return;
  waiting.push_back({.pending = std::move(pending), .command = std::move(command)});
  wake(shard);
}

void ShardClient::propose(const SystemCommand& command, std::function<void(Result<SystemOutcome>)> done) {
  auto pending = std::make_shared<Pending>();
  pending->deadline = context_.now() + kSystemTimeout;
  pending->finish = [then = std::move(done)](Result<std::string> result) {
    if (!then) return;
    if (!result) return then(std::unexpected(result.error()));
    Reader in(*result);
    const auto outcome = static_cast<SystemOutcome>(in.u8());
    if (!in.ok() || outcome > SystemOutcome::kIncarnation)
      return then(fail(Code::kInternal, "system command: malformed result"));
    then(outcome);
  };
  propose(kSystemShard, encode(command), std::move(pending));
}

void ShardClient::read(ShardId shard, PendingPtr pending) {
  auto& reads = shards_[shard.value()].reads;
  if (!admit(shard, pending, reads.size(), "reads")) return;
  if (mutant(Mutant::kReadAtFollower)) return context_.answers.add(pending, std::string());
  reads.push_back(std::move(pending));
  wake(shard);
}

void ShardClient::query(ShardId shard, Request::Kind kind, std::string query, PendingPtr pending) {
  auto& queries = shards_[shard.value()].queries;
  if (!admit(shard, pending, queries.size(), "queries")) return;
  queries.push_back({.pending = std::move(pending), .body = std::move(query), .kind = kind});
  wake(shard);
}

void ShardClient::wake(ShardId shard) {
  Shard& state = shards_[shard.value()];
  if (!state.empty() && !std::exchange(state.dirty, true)) dirty_.push_back(shard);
}

void ShardClient::wake_due(MonotonicTime now) {
  for (const ShardId shard : active_)
    if (shards_[shard.value()].due <= now) wake(shard);
}

MonotonicTime ShardClient::next_deadline() const {
  MonotonicTime next = MonotonicTime::max();
  for (const ShardId shard : active_) next = std::min(next, shards_[shard.value()].due);
  return next;
}

/// For longer than an election takes, so the replica may be cut off or removed.
bool ShardClient::leaderless(const Replica& replica) const {
  return context_.now() - replica.led >= 2 * context_.options.timings.election_max;
}

bool ShardClient::can_read(const Replica* replica) const {
  return replica != nullptr && replica->fenced.empty() && (!is_behind_ || replica->leads());
}

/// Trusts the local replica, then the last hint. Otherwise tries the members in turn, the shard's voters first.
std::size_t ShardClient::pick_leader(ShardId shard) const {
  if (!topology_.formed()) return kNobody;
  if (const Replica* replica = replicas_.find(shard)) {
    const auto leader = replica->core.leader();
    const auto peer = leader ? topology_.peer_of(*leader) : std::nullopt;
    if (peer == peers_.self()) return *peer;
    if (!leaderless(*replica)) return peer && router_.reaches(*peer) ? *peer : kNobody;
  }
  const Shard& state = shards_[shard.value()];
  if (state.hint != kNobody && router_.reaches(state.hint)) return state.hint;
  std::vector<std::size_t> candidates;
  for (const std::uint32_t member : topology_.target(shard).voters)
    if (const auto peer = topology_.peer_of(member); peer && peers_.connected(*peer)) candidates.push_back(*peer);
  for (const auto& [member, peer] : topology_.members())
    if (peers_.connected(peer) && !std::ranges::contains(candidates, peer)) candidates.push_back(peer);
  return candidates.empty() ? kNobody : candidates[state.rotation % candidates.size()];
}

std::size_t ShardClient::pick_replica(ShardId shard, const Query& query, std::size_t leader) const {
  const Replica* replica = replicas_.find(shard);
  if (!replica) return leader;
  const bool local = query.kind == Request::Kind::kQueryStale && !replica->stopped && replicas_.read_epoch(shard) != 0;
  const std::size_t peer = local ? peers_.self() : leader;
  if (peer != peers_.self() || !query.elsewhere) return peer;
  const std::vector<std::size_t> others = replicas_.connected_peers(*replica);
  return others.empty() ? peer : others[context_.rng.below(others.size())];
}

void ShardClient::send() {
  for (const ShardId shard : std::exchange(dirty_, {})) send(shard);
}

void ShardClient::send(ShardId shard) {
  Shard& state = shards_[shard.value()];
  state.dirty = false;
  state.due = MonotonicTime::max();
  if (!state.reads.empty()) redirect_reads(shard);
  if (state.empty()) {
    active_.erase(shard);
    return;
  }
  active_.insert(shard);
  const std::size_t leader = pick_leader(shard);
  if (leader == kNobody) {
    state.due = context_.now() + kNoLeaderPause;
  } else {
    send_proposals(shard, leader);
  }
  if (context_.now() < state.paused_until) {
    state.due = std::min(state.due, state.paused_until);
    return;
  }
  if (!state.queries.empty()) send_queries(shard, leader);  // stale queries need no leader
  if (leader == kNobody) return;
  if (!state.waiting.empty() && state.session == 0 && !std::exchange(state.opening, true))
    router_.send(leader, begin({.kind = Request::Kind::kOpenSession, .shard = shard, .peer = leader}));
  if (state.reads.empty()) return;
  counters().reads.add(static_cast<double>(state.reads.size()));
  router_.send(leader, begin({.kind = Request::Kind::kReadIndex,
                              .shard = shard,
                              .peer = leader,
                              .reads = std::exchange(state.reads, {})}));
}

/// Registers the attempt and returns its request, still without a body.
Request ShardClient::begin(Attempt attempt) {
  Request request{.kind = attempt.kind,
                  .id = router_.next_id(),
                  .shard = attempt.shard,
                  .stamp = {.incarnation = context_.identity.incarnation, .boot_epoch = context_.identity.boot_epoch},
                  .body = {}};
  attempt.sent = context_.now();
  attempts_.emplace(request.id, std::move(attempt));
  return request;
}

/// Sends readers to other nodes if the local replica cannot serve them.
void ShardClient::redirect_reads(ShardId shard) {
  const Replica* replica = replicas_.find(shard);
  const bool unreadable = !can_read(replica);
  if (!unreadable && (replica->core.leader() || !leaderless(*replica) || replicas_.connected_peers(*replica).empty()))
    return;
  std::erase_if(shards_[shard.value()].reads, [&](const PendingPtr& pending) {
    // Reads on behalf of peers wait for a leader, so that they do not circulate.
    if (!unreadable && !pending->executor) return false;
    reject(shard, pending, Code::kNotLeader, "the local replica cannot serve the read");
    return true;
  });
}

void ShardClient::send_proposals(ShardId shard, std::size_t leader) {
  Shard& state = shards_[shard.value()];
  const auto low = [&] { return state.in_flight.empty() ? state.next_sequence : state.in_flight.begin()->first; };
  while (!state.waiting.empty() && state.session != 0 &&
         state.in_flight.size() < context_.options.limits.proposals_in_flight &&
         state.next_sequence - low() < kSessionWindow) {
    Proposal& next = state.waiting.front();
    next.session = state.session;
    if (!next.pending->done) state.in_flight.emplace(state.next_sequence++, std::move(next));
    state.waiting.pop_front();
  }
  for (auto& [sequence, proposal] : state.in_flight) {
    if (proposal.sent) continue;
    if (proposal.retry_at > context_.now()) {
      state.due = std::min(state.due, proposal.retry_at);
      continue;
    }
    Request request = begin({.kind = Request::Kind::kPropose, .shard = shard, .peer = leader, .sequence = sequence});
    request.stamp.session = proposal.session;
    request.stamp.sequence = sequence + (mutant(Mutant::kRetryNewStamp) ? 500 * proposal.uncertain : 0);
    request.stamp.low = low();
    request.body = proposal.command;
    proposal.sent = true;
    ++proposal.uncertain;
    if (context_.observer) context_.observer->stamped(*proposal.pending, shard, request.stamp);
    const bool direct = leader == peers_.self() && proposal.pending->executor;
    router_.send(leader, std::move(request), direct ? proposal.pending : nullptr);
  }
}

void ShardClient::send_queries(ShardId shard, std::size_t leader) {
  Shard& state = shards_[shard.value()];
  for (Query& next : std::exchange(state.queries, {})) {
    if (next.pending->done) continue;
    const std::size_t peer = pick_replica(shard, next, leader);
    if (peer == kNobody) {
      state.queries.push_back(std::move(next));
      continue;
    }
    const Duration left = std::max(next.pending->deadline - context_.now(), Duration::zero());
    Request request = begin({.kind = next.kind, .shard = shard, .peer = peer, .query = next});
    request.patience_ms = static_cast<std::uint32_t>(left / std::chrono::milliseconds(1));
    request.body = std::move(next.body);
    router_.send(peer, std::move(request));
  }
}

void ShardClient::on_reply(Reply reply) {
  auto found = attempts_.extract(reply.id);
  if (found.empty()) return;  // already abandoned
  Attempt& attempt = found.mapped();
  Shard& state = shards_[attempt.shard.value()];
  if (reply.outcome != Reply::Outcome::kDone) {
    ++state.rotation;
    const auto hint = topology_.peer_of(reply.hint);
    state.hint = hint && *hint != peers_.self() ? *hint : kNobody;
  }
  switch (attempt.kind) {
    case Request::Kind::kPropose:
      on_proposal_reply(attempt, reply);
      break;
    case Request::Kind::kOpenSession:
      on_session_reply(attempt, reply);
      break;
    case Request::Kind::kReadIndex:
      on_read_reply(attempt, reply);
      break;
    default:
      on_query_reply(attempt, reply);
  }
  if (state.empty()) active_.erase(attempt.shard);
  wake(attempt.shard);
}

void ShardClient::on_proposal_reply(const Attempt& attempt, Reply& reply) {
  Shard& state = shards_[attempt.shard.value()];
  const auto found = state.in_flight.find(attempt.sequence);
  if (found == state.in_flight.end()) return;
  Proposal& proposal = found->second;
  proposal.sent = false;
  switch (reply.outcome) {
    case Reply::Outcome::kDone:
      return on_verdict(state, std::move(state.in_flight.extract(found).mapped()), reply);
    case Reply::Outcome::kNotLeader:
    case Reply::Outcome::kNotReplica:
      --proposal.uncertain;
      [[fallthrough]];
    case Reply::Outcome::kAborted:
    case Reply::Outcome::kLost:
      proposal.retry_at = context_.now() + kRetryPause;
      return;
    case Reply::Outcome::kOverloaded:
    case Reply::Outcome::kDiskFull:
      // If an earlier attempt may have taken effect, only a retry can tell.
      proposal.retry_at = context_.now() + kBusyPause;
      if (--proposal.uncertain > 0) return;
      context_.answers.add(std::move(proposal.pending), leader_refusal(reply.outcome));
      state.in_flight.erase(found);
  }
}

void ShardClient::on_verdict(Shard& state, Proposal proposal, Reply& reply) {
  if (reply.verdict == Verdict::kApplied)
    return context_.answers.add(std::move(proposal.pending), std::move(reply.result));
  if (reply.verdict == Verdict::kNoSession) {
    if (state.session == proposal.session) state.session = 0;
    // Its only attempt was not executed, so it can start over in a new session.
    if (--proposal.uncertain == 0) return state.waiting.push_front(std::move(proposal));
  }
  context_.answers.add(std::move(proposal.pending), fail(Code::kOutcomeUnknown, "the proposal's session has expired"));
}

void ShardClient::on_session_reply(const Attempt& attempt, const Reply& reply) {
  Shard& state = shards_[attempt.shard.value()];
  state.opening = false;
  if (reply.outcome == Reply::Outcome::kDone && reply.verdict == Verdict::kApplied && reply.result.size() == 8) {
    state.session = Reader(reply.result).u64();
    return;
  }
  if (reply.outcome == Reply::Outcome::kDiskFull) {
    for (const Proposal& proposal : state.waiting)
      context_.answers.add(proposal.pending, leader_refusal(reply.outcome));
    state.waiting.clear();
  }
  if (reply.outcome == Reply::Outcome::kDone)
    log::error("raft.session",
               "shard={} A newer instance of this node has used the shard: another process is running with this node's "
               "metadata directory or a copy of it",
               attempt.shard.value());
  state.paused_until = context_.now() + kNoLeaderPause;
}

void ShardClient::on_read_reply(Attempt& attempt, const Reply& reply) {
  Shard& state = shards_[attempt.shard.value()];
  const Replica* replica = replicas_.find(attempt.shard);
  if (reply.outcome != Reply::Outcome::kDone || !can_read(replica)) {
    for (PendingPtr& pending : attempt.reads)
      if (!pending->done) state.reads.push_back(std::move(pending));
    state.paused_until = context_.now() + kRetryPause;
    return;
  }
  const raft::Index index{reply.index};
  for (PendingPtr& pending : attempt.reads) {
    if (replica->applied >= index || mutant(Mutant::kReadBeforeApplied)) {
      context_.answers.add(std::move(pending), std::string());
    } else {
      state.indexed_reads.emplace(index, std::move(pending));
    }
  }
}

void ShardClient::on_query_reply(Attempt& attempt, Reply& reply) {
  if (reply.outcome == Reply::Outcome::kDone)
    return context_.answers.add(std::move(attempt.query.pending), std::move(reply.result));
  if (reply.outcome == Reply::Outcome::kOverloaded)
    return context_.answers.add(std::move(attempt.query.pending),
                                fail(Code::kUnavailable, "the queried replica could not respond in time"));
  Shard& state = shards_[attempt.shard.value()];
  attempt.query.elsewhere = attempt.peer == peers_.self();
  state.queries.push_back(std::move(attempt.query));
  state.paused_until = context_.now() + kRetryPause;
}

void ShardClient::on_leader_changed(const Replica& replica) {
  // The previous leader may be paused or cut off, so its replies are not worth waiting for.
  const auto id = replica.core.leader();
  if (const auto leader = id ? topology_.peer_of(*id) : std::nullopt)
    abandon([&](const Attempt& attempt) {
      return attempt.shard == replica.shard && !attempt.query.pending && attempt.peer != peers_.self() &&
             attempt.peer != *leader;
    });
  wake(replica.shard);
}

void ShardClient::on_committed(const Replica& replica, Applier::Job& job) {
  Shard& state = shards_[replica.shard.value()];
  if ((state.in_flight.empty() && !state.opening) || job.want_answers || !replica.fenced.empty()) return;
  for (const raft::Entry& entry : job.entries) {
    if (entry.kind != raft::Kind::kData || !entry.data) continue;
    const auto envelope = decode_envelope(*entry.data);
    if (!envelope || envelope->stamp.incarnation != context_.identity.incarnation ||
        envelope->stamp.boot_epoch != context_.identity.boot_epoch)
      continue;
    job.want_answers = true;
    const auto own = state.in_flight.find(envelope->stamp.sequence);
    if (envelope->kind == Envelope::Kind::kOpenSession) {
      state.opened_at = entry.index;
    } else if (own != state.in_flight.end() && own->second.session == envelope->stamp.session &&
               own->second.pending->executor) {
      job.waiting.emplace_back(entry.index, own->second.pending);
    }
  }
}

void ShardClient::on_answers(const Applier::Done& done) {
  Shard& state = shards_[done.shard.value()];
  if (!state.opening || state.session != 0) return;
  for (const auto& [index, answer] : done.answers)
    if (index == state.opened_at && answer.verdict == Verdict::kApplied) state.session = Reader(answer.result).u64();
  wake(done.shard);
}

void ShardClient::on_applied(const Replica& replica) {
  auto& reads = shards_[replica.shard.value()].indexed_reads;
  for (; !reads.empty() && reads.begin()->first <= replica.applied; reads.erase(reads.begin()))
    context_.answers.add(std::move(reads.begin()->second), std::string());
}

void ShardClient::on_unreadable(const Replica& replica) {
  Shard& state = shards_[replica.shard.value()];
  for (auto& [index, pending] : state.indexed_reads) state.reads.push_back(std::move(pending));
  state.indexed_reads.clear();
  if (const auto leader = replica.core.leader(); leader && !replica.leads() && state.hint == kNobody)
    state.hint = topology_.peer_of(*leader).value_or(kNobody);
  wake(replica.shard);
}

void ShardClient::set_behind(bool is_behind) {
  if (std::exchange(is_behind_, is_behind) || !is_behind) return;
  for (std::uint16_t shard = 0; shard < shards_.size(); ++shard)
    if (const Replica* replica = replicas_.find(ShardId{shard}); replica != nullptr && !can_read(replica))
      on_unreadable(*replica);
}

void ShardClient::on_peer_down(std::size_t peer) {
  // Any relayed attempt may have gone through that peer.
  abandon([&](const Attempt& attempt) {
    return attempt.peer == peer || (attempt.peer != peers_.self() && !peers_.connected(attempt.peer));
  });
}

void ShardClient::abandon(const std::function<bool(const Attempt&)>& which) {
  std::vector<std::uint64_t> ids;
  for (const auto& [id, attempt] : attempts_)
    if (which(attempt)) ids.push_back(id);
  for (const std::uint64_t id : ids) on_reply({.id = id, .outcome = Reply::Outcome::kLost});
}

/// Fails the request if it is late or the engine has stopped. True if nobody waits for it any more.
bool ShardClient::expired(ShardId shard, const PendingPtr& pending, Code code, std::string_view why) {
  if (context_.stopped()) {
    context_.answers.add(pending, stopping(code == Code::kOutcomeUnknown ? code : Code::kCancelled));
  } else if (pending->deadline <= context_.now()) {
    reject(shard, pending, code, why);
  }
  return pending->done;
}

void ShardClient::expire() {
  if (mutant(Mutant::kIdleReadsNeverExpire) && idle() && !context_.stopped()) return;
  abandon([this](const Attempt& attempt) {
    return attempt.peer != peers_.self() && context_.now() - attempt.sent > kReplyTimeout;
  });
  for (auto& [id, attempt] : attempts_) {
    std::erase_if(attempt.reads, [&](const PendingPtr& pending) {
      return expired(attempt.shard, pending, Code::kDeadlineExceeded, "timed out waiting for a quorum");
    });
    if (attempt.query.pending)
      expired(attempt.shard, attempt.query.pending, Code::kDeadlineExceeded,
              "timed out waiting for a replica to respond");
  }
  for (std::uint16_t shard = 0; shard < shards_.size(); ++shard) expire(ShardId{shard});
}

void ShardClient::expire(ShardId shard) {
  constexpr std::string_view kNoLeader = "no leader was found before the timeout";
  Shard& state = shards_[shard.value()];
  std::erase_if(state.indexed_reads, [&](const auto& entry) {
    return expired(shard, entry.second, Code::kDeadlineExceeded, "timed out waiting for this replica to catch up");
  });
  if (!state.empty()) {
    const std::size_t freed = std::erase_if(state.in_flight, [&](const auto& entry) {
      const Proposal& proposal = entry.second;
      if (proposal.uncertain > 0)
        return expired(shard, proposal.pending, Code::kOutcomeUnknown,
                       "timed out; the write may or may not be applied");
      return expired(shard, proposal.pending, Code::kUnavailable, "no leader accepted the proposal before the timeout");
    });
    std::erase_if(state.waiting,
                  [&](const Proposal& one) { return expired(shard, one.pending, Code::kUnavailable, kNoLeader); });
    std::erase_if(state.reads,
                  [&](const PendingPtr& one) { return expired(shard, one, Code::kUnavailable, kNoLeader); });
    std::erase_if(state.queries, [&](const Query& one) {
      return expired(shard, one.pending, Code::kUnavailable, "no replica was found before the timeout");
    });
    if (freed > 0) wake(shard);
  }
  if (state.empty()) active_.erase(shard);
}

}  // namespace kraken::group
