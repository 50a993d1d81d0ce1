#include "consensus/group/requests/shard_server.h"

#include <algorithm>
#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"

namespace kraken::group {
namespace {

constexpr std::size_t kHeldProposalsMax = 64;

}  // namespace

void ShardServer::mark(ShardId shard) {
  if (!std::exchange(shards_[shard.value()].dirty, true)) dirty_.push_back(shard);
}

void ShardServer::propose(Origin origin, const Replica& replica, const Request& request) {
  Shard& state = shards_[replica.shard.value()];
  // A rejected proposal takes its interval with it, so replicated time may lag but never runs ahead.
  Envelope envelope{.advance = context_.now() - std::exchange(state.stamped, context_.now()),
                    .stamp = request.stamp,
                    .command = request.body};
  if (raises_version(request.body)) envelope.kind = Envelope::Kind::kLaterCommand;
  if (request.kind == Request::Kind::kOpenSession) envelope.kind = Envelope::Kind::kOpenSession;
  const raft::Seq ticket = replicas_.next_ticket();
  proposers_.emplace(ticket, std::move(origin));
  state.proposals.push_back({.ticket = ticket, .data = std::make_shared<const std::string>(encode(envelope))});
  mark(replica.shard);
}

void ShardServer::read_index(Origin origin, const Replica& replica) {
  shards_[replica.shard.value()].reads.push_back(std::move(origin));
  mark(replica.shard);
}

/// A round costs about the same for one entry as for ten, so a busy node lets a shard's proposals accumulate until its
/// previous batch commits.
bool ShardServer::hold_back(const Replica& replica) {
  const Shard& state = shards_[replica.shard.value()];
  if (proposers_.size() < context_.tuning.busy_proposals || state.proposals.size() >= kHeldProposalsMax) return false;
  if (state.accepted.empty() || state.accepted.back().index <= replica.core.view().commit) return false;
  if (context_.now() - state.submitted >= kHoldBack && !mutant(Mutant::kHeldWithoutLimit)) return false;
  if (held_.empty()) held_until_ = context_.now() + kHoldBack;
  held_.insert(replica.shard);
  return true;
}

Duration ShardServer::longest_hold() const {
  Duration longest{};
  for (const Shard& state : shards_)
    if (!state.proposals.empty() && !state.dirty) longest = std::max(longest, context_.now() - state.submitted);
  return longest;
}

void ShardServer::submit() {
  if (context_.now() >= next_deadline())
    for (const ShardId shard : std::exchange(held_, {})) mark(shard);
  for (const ShardId shard : std::exchange(dirty_, {})) {
    Shard& state = shards_[shard.value()];
    state.dirty = false;
    Replica* replica = replicas_.find(shard);
    if (!replica) continue;
    if (!state.proposals.empty() && !hold_back(*replica)) {
      counters().proposals.add(static_cast<double>(state.proposals.size()));
      state.submitted = context_.now();
      held_.erase(shard);
      replicas_.step(*replica, raft::in::ProposeBatch{std::exchange(state.proposals, {})});
    }
    if (state.reads.empty()) continue;
    const raft::Seq ticket = replicas_.next_ticket();
    state.read_rounds.emplace(ticket, std::exchange(state.reads, {}));
    replicas_.step(*replica, raft::in::ReadIndex{ticket});
  }
}

void ShardServer::finish_proposal(raft::Seq ticket, Reply reply) {
  if (const auto proposer = proposers_.extract(ticket)) router_.reply(proposer.mapped(), std::move(reply));
}

void ShardServer::finish_reads(Shard& state, raft::Seq ticket, const Reply& reply) {
  if (const auto round = state.read_rounds.extract(ticket))
    for (const Origin& origin : round.mapped()) router_.reply(origin, reply);
}

void ShardServer::on_stepped(const Replica& replica, const raft::Output& output, Applier::Job* job) {
  Shard& state = shards_[replica.shard.value()];
  if (output.became_leader == true) state.stamped = context_.now();
  for (const raft::Output::Accepted& accepted : output.accepted)
    state.accepted.push_back({.index = accepted.index, .ticket = accepted.ticket});
  if (!output.reads.empty()) counters().read_rounds.add();
  for (const raft::Output::ReadOk& read : output.reads)
    finish_reads(state, read.ticket, {.outcome = Reply::Outcome::kDone, .index = raft::raw(read.at)});
  for (const raft::Output::Fail& failed : output.failed) {
    Reply refusal{.outcome = Reply::Outcome::kNotLeader, .hint = failed.leader.value_or(raft::ReplicaId{})};
    if (failed.why == raft::Reject::kAborted) refusal.outcome = Reply::Outcome::kAborted;
    if (failed.why == raft::Reject::kOverloaded) refusal.outcome = Reply::Outcome::kOverloaded;
    finish_reads(state, failed.ticket, refusal);
    finish_proposal(failed.ticket, refusal);
    std::erase_if(state.accepted, [&](const Accepted& one) { return one.ticket == failed.ticket; });
  }
  if (!job) return;
  if (!state.proposals.empty()) mark(replica.shard);  // they were held back for this commit
  job->want_answers = !state.accepted.empty();
  auto entry = std::ranges::lower_bound(state.accepted, job->from, {}, &Accepted::index);
  for (; entry != state.accepted.end() && entry->index <= job->to; ++entry) {
    const auto proposer = proposers_.find(entry->ticket);
    if (proposer != proposers_.end() && proposer->second.waiter)
      job->waiting.emplace_back(entry->index, std::move(proposer->second.waiter));
  }
}

void ShardServer::on_applied(Applier::Done& done) {
  auto& accepted = shards_[done.shard.value()].accepted;
  auto answer = done.answers.begin();
  for (; !accepted.empty() && accepted.front().index <= done.upto; accepted.pop_front()) {
    const auto [index, ticket] = accepted.front();
    while (answer != done.answers.end() && answer->first < index) ++answer;
    if (answer != done.answers.end() && answer->first == index) {
      finish_proposal(ticket, {.outcome = Reply::Outcome::kDone,
                               .verdict = answer->second.verdict,
                               .result = std::move(answer->second.result)});
    } else {
      finish_proposal(ticket, {.outcome = Reply::Outcome::kAborted});
    }
  }
}

void ShardServer::abort(ShardId shard) {
  Shard& state = shards_[shard.value()];
  const Reply refusal{.outcome = Reply::Outcome::kNotReplica};
  for (const Accepted& entry : state.accepted) finish_proposal(entry.ticket, {.outcome = Reply::Outcome::kAborted});
  state.accepted.clear();
  for (const raft::in::Propose& proposal : std::exchange(state.proposals, {}))
    finish_proposal(proposal.ticket, refusal);
  for (const Origin& origin : std::exchange(state.reads, {})) router_.reply(origin, refusal);
  while (!state.read_rounds.empty()) finish_reads(state, state.read_rounds.begin()->first, refusal);
}

}  // namespace kraken::group
