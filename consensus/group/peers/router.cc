#include "consensus/group/peers/router.h"

#include <utility>

#include "consensus/group/counters.h"
#include "consensus/group/mutants.h"

namespace kraken::group {
namespace {

constexpr std::size_t kRelayedMax = 16'384;

}  // namespace

// IDs start at random, because a peer may still reply to requests of this node's previous process.
Router::Router(Context& context, Peers& peers, const Topology& topology, const Connectivity& connectivity,
               Handler& handler)
    : context_(context),
      peers_(peers),
      topology_(topology),
      connectivity_(connectivity),
      handler_(handler),
      next_id_(1 + (mutant(Mutant::kRequestIdsReused) ? 0 : context.rng.next() / 2)) {}

/// kNobody if no relay is needed or none is available.
std::size_t Router::relay_for(std::size_t peer) const {
  if (peer == peers_.self() || peers_.connected(peer) || topology_.member_of(peer) == 0) return kNobody;
  const auto third = peers_.find(connectivity_.links().way(context_.options.label, peers_[peer].label));
  return third && peers_.connected(*third) ? *third : kNobody;
}

void Router::send(std::size_t peer, Request request, PendingPtr waiter) {
  if (peer == peers_.self()) {
    Origin origin{.peer = peer, .id = request.id, .waiter = std::move(waiter)};
    return handler_.on_request(std::move(origin), std::move(request));
  }
  if (const std::size_t third = relay_for(peer); third != kNobody && request.kind <= Request::Kind::kQueryStale) {
    request.to = topology_.member_of(mutant(Mutant::kRelayMisaddressed) ? third : peer);
    peer = third;
  }
  peers_.queue(peer, request);
}

void Router::call(std::size_t peer, Request request, Duration timeout, Callback done) {
  request.id = next_id();
  calls_.emplace(request.id, Call{.peer = peer, .deadline = context_.now() + timeout, .done = std::move(done)});
  send(peer, std::move(request));
}

void Router::reply(const Origin& origin, Reply reply) {
  reply.id = origin.id;
  if (origin.peer == peers_.self()) return local_replies_.push_back(std::move(reply));
  peers_.queue(origin.peer, reply);
}

void Router::reply_from_worker(const Origin& origin, std::move_only_function<Reply()> compute) {
  const bool queued = context_.workers.read([this, origin, run = std::move(compute)]() mutable {
    context_.post([this, origin, result = run()]() mutable { reply(origin, std::move(result)); });
  });
  if (queued) return;
  reply(origin, {.outcome = Reply::Outcome::kOverloaded});
  context_.request_turn();
}

Result<> Router::on_requests(std::size_t peer, std::string_view payload) {
  KR_TRY(auto requests, decode_requests(payload));
  for (Request& request : requests) {
    const Origin origin{.peer = peer, .id = request.id};
    if (request.to == 0 || topology_.peer_of(request.to) == peers_.self()) {
      handler_.on_request(origin, std::move(request));
    } else {
      relay(origin, std::move(request));
    }
  }
  return {};
}

/// Forwards only over a direct connection, so a request takes at most two hops.
void Router::relay(const Origin& origin, Request request) {
  const auto peer = topology_.peer_of(std::exchange(request.to, 0));
  if (!peer || !peers_.connected(*peer) || calls_.size() >= kRelayedMax)
    return reply(origin, {.outcome = Reply::Outcome::kNotLeader});
  counters().passed_on.add();
  call(*peer, std::move(request), 2 * kReplyTimeout, [this, origin](Reply result) {
    if (result.outcome == Reply::Outcome::kLost) result.outcome = Reply::Outcome::kAborted;
    reply(origin, std::move(result));
  });
}

Result<> Router::on_replies(std::string_view payload) {
  KR_TRY(auto replies, decode_replies(payload));
  for (Reply& one : replies) deliver(std::move(one));
  return {};
}

void Router::deliver(Reply reply) {
  auto waiting = calls_.extract(reply.id);
  if (waiting.empty()) return handler_.on_reply(std::move(reply));
  waiting.mapped().done(std::move(reply));
}

void Router::deliver_local_replies() {
  for (Reply& one : std::exchange(local_replies_, {})) deliver(std::move(one));
}

void Router::expire(std::size_t down) {
  for (const auto& [id, waiting] : calls_)
    if (waiting.peer == down || waiting.deadline <= context_.now())
      local_replies_.push_back({.id = id, .outcome = Reply::Outcome::kLost});
}

}  // namespace kraken::group
