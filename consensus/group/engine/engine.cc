#include "consensus/group/engine/engine.h"

#include <algorithm>

#include "consensus/group/counters.h"
#include "src/base/codec.h"
#include "src/base/log.h"

namespace kraken::group {
namespace {

constexpr Duration kBusyTick = std::chrono::milliseconds(50);
constexpr int kLocalRounds = 4;

}  // namespace

Engine::Engine(const Ports& ports, NodeOptions options, const Tuning& tuning, const LoadedIdentity& loaded,
               std::uint64_t seed)
    : context_(ports, std::move(options), tuning, *loaded.identity, seed),
      topology_(context_, peers_, loaded, [this] { on_ring_changed(); }),
      catch_up_(context_, topology_, replicas_,
                {.hello = [this](std::size_t peer) { return admission_.hello(peer, Hello::Purpose::kSnapshot); },
                 .trusted = [this](const Replica& replica) { return !fences_.has(replica, Fences::kOutvoted); },
                 .replaced = [this](Replica& replica) { on_rows_replaced(replica); }}),
      queries_(context_, topology_, router_, replicas_, client_, views_, [this] { repair_.check(); }),
      formation_(context_, peers_, topology_, replicas_, loaded),
      admission_(context_, peers_, topology_, formation_, loaded),
      fences_(context_, replicas_, [this](Replica& replica) { stop_serving(replica); }) {
  counters();  // exported from the start
}

Result<> Engine::start() {
  if (topology_.formed()) KR_CHECK(replicas_.load());
  context_.post([this] {
    replicas_.start();
    formation_.advance();
  });
  return {};
}

void Engine::stop() {
  context_.stop();
  client_.expire();
  views_.expire();
  context_.answers.deliver();
}

// ---- Turns ----

void Engine::turn() {
  context_.begin_turn();
  if (context_.stopped()) return context_.answers.deliver();
  health_.check_log_writer();
  client_.set_behind(health_.falls_behind());
  replicas_.step_timers();
  if (context_.now() >= next_tick_) tick();
  client_.wake_due(context_.now());
  // A few rounds complete this node's requests to itself.
  bool more = true;
  for (int round = 0; more && round < kLocalRounds; ++round) {
    server_.submit();
    client_.send();
    router_.deliver_local_replies();
    more = server_.has_work() || client_.has_work() || router_.has_local_replies();
  }
  if (more) context_.request_turn();
  // Leaders wait for this before they move further replicas here.
  if (reported_copies_ > 0 && replicas_.report().snapshots < reported_copies_) send_report();
  peers_.flush();  // first, because the followers' writes have further to go
  replicas_.submit();
  if (!context_.answers.empty()) context_.answers.deliver();
  context_.end_turn(
      std::min({next_tick_, replicas_.next_deadline(), client_.next_deadline(), server_.next_deadline()}));
}

void Engine::on_timer() {
  context_.timer_fired();
  turn();
}

/// Timeouts and replica moves.
void Engine::tick() {
  const MonotonicTime now = context_.now();
  router_.expire();
  client_.expire();
  views_.expire();
  if (now >= next_moves_) {
    for (Replica* replica : replicas_.all())
      if (replica->leads()) replica->led = now;
    reaper_.check();
    next_moves_ = now + (mover_.advance() ? kBusyTick : context_.tuning.maintenance / 2);
  }
  ring_changes_.check_replacements();
  next_tick_ = client_.idle() ? std::max(next_moves_, now + kBusyTick) : now + kBusyTick;
  if (now >= next_maintenance_) maintain();
}

void Engine::send_report() {
  const Report report = replicas_.report();
  reported_copies_ = report.snapshots;
  connectivity_.send_report(report);
}

void Engine::maintain() {
  next_maintenance_ = context_.now() + context_.tuning.maintenance;
  catch_up_.compact_logs();
  send_report();
  connectivity_.update_links();
  formation_.check_filled();
  ring_changes_.check_adoption();
  if (!health_.resigning()) {
    balancer_.avoid_cut_links();
    balancer_.return_to_preferred(ring_changes_.adoption_pending());
  }
  divergence_.send_digests();
  fences_.break_deadlocks();
  health_.check_space();
  repair_.withdraw_idle_offers();
  repair_.check();
  counters().log_queue.set(static_cast<double>(context_.log.queued()));
  counters().apply_queue.set(static_cast<double>(context_.applier.queued()));
  counters().leaders.set(static_cast<double>(std::ranges::count_if(replicas_.all(), &Replica::serving)));
}

// ---- Callers ----

Result<> Engine::check_shard(ShardId shard) const {
  if (shard.value() < context_.groups()) return {};
  return fail(Code::kInvalidArgument, "shard {} is out of range (the cluster has {})", shard.value(),
              context_.options.shards);
}

void Engine::submit(const PendingPtr& pending, Work work) {
  if (!context_.submit(std::move(work))) complete(pending, stopping());
}

void Engine::propose(ShardId shard, std::string command, const PendingPtr& pending) {
  submit(pending, [this, shard, body = std::move(command), waiter = pending]() mutable {
    client_.propose(shard, std::move(body), std::move(waiter));
  });
}

net::Task<std::string> Engine::query(ShardId shard, std::string query, Read read, Duration timeout) {
  KR_CO_CHECK(check_shard(shard));
  const MonotonicTime deadline = context_.clock.monotonic() + timeout;
  // With a local replica, the query runs on the caller's thread.
  if (const std::uint32_t epoch = replicas_.read_epoch(shard); epoch != 0) {
    Result<std::string> ready;
    if (read == Read::kLinearizable) {
      const auto begin = [this, shard](const PendingPtr& pending) {
        submit(pending, [this, shard, waiter = pending]() mutable { client_.read(shard, std::move(waiter)); });
      };
      ready = co_await wait(deadline, begin);
    }
    if (!ready && ready.error().code != Code::kNotLeader) co_return ready;
    if (ready) {
      const std::optional<ReadView> current = views_.ready(shard);
      Result<ReadView> view = current.value_or(ReadView());
      if (!current) view = co_await views_.next(shard, deadline);
      if (!view && view.error().code != Code::kOverloaded) co_return std::unexpected(view.error());
      if (auto result = view ? queries_.run(shard, query, *view, epoch) : std::nullopt) co_return std::move(*result);
    }
  }
  const auto kind = read == Read::kLinearizable ? Request::Kind::kQuery : Request::Kind::kQueryLocal;
  co_return co_await query_any(shard, kind, std::move(query), deadline);
}

net::Task<StaleAnswer> Engine::query_stale(ShardId shard, std::string query, Duration timeout) {
  KR_CO_CHECK(check_shard(shard));
  const MonotonicTime deadline = context_.clock.monotonic() + timeout;
  KR_CO_TRY(const std::string bytes, co_await query_any(shard, Request::Kind::kQueryStale, std::move(query), deadline));
  Reader in(bytes);
  StaleAnswer answer{.result = {}, .index = in.u64(), .age = Duration(in.i64())};
  answer.result = in.rest();
  if (!in.ok()) co_return fail(Code::kProtocol, "shard {}: truncated response to a stale read", shard.value());
  co_return answer;
}

net::Task<std::string> Engine::query_any(ShardId shard, Request::Kind kind, std::string query, MonotonicTime deadline) {
  return wait(deadline, [this, shard, kind, text = std::move(query)](const PendingPtr& pending) mutable {
    submit(pending, [this, shard, kind, body = std::move(text), pending]() mutable {
      client_.query(shard, kind, std::move(body), pending);
    });
  });
}

Result<> Engine::set_hashstate(std::vector<Member> members) {
  // The founder and the pledges to it follow from the hashstate.
  if (!topology_.formed() && !formation_.must_join())
    return fail(Code::kConflict, "the cluster has not formed yet; restart the node to change its hashstate");
  return topology_.set_hashstate(std::move(members));
}

void Engine::report_satisfied(ShardId shard, std::uint64_t epoch) {
  mover_.report_satisfied(shard, epoch);
  next_moves_ = context_.now();
}

void Engine::transfer(ShardId shard, std::string_view label) {
  if (Replica* replica = replicas_.find(shard)) replicas_.transfer(*replica, label);
}

void Engine::set_address_callback(AddressCallback callback) {
  on_address_ = std::move(callback);
  for (const std::size_t peer : peers_.others())
    if (peers_.can_send(peer)) on_address_(peers_[peer].label, context_.network.address(peer).host);
}

// ---- The network ----

/// Network events arrive between turns; the next turn sends what they produce.
bool Engine::begin_event() {
  if (context_.stopped()) return false;
  context_.read_clock();
  context_.request_turn();
  return true;
}

void Engine::on_peer_up(std::size_t peer) {
  if (!begin_event()) return;
  log::info("raft.peer_up", "peer={}", peers_[peer].label);
  peers_.on_up(peer);
  lost_syncs_.on_peer_up(peer);
  health_.on_peer_up(peer);
  if (on_address_) on_address_(peers_[peer].label, context_.network.address(peer).host);
  formation_.advance();
  topology_.send_state(peer);
  connectivity_.send_report(replicas_.report(), peer);
  connectivity_.update_links();
  client_.wake_all();
}

void Engine::on_peer_down(std::size_t peer) {
  if (!begin_event()) return;
  log::info("raft.peer_down", "peer={}", peers_[peer].label);
  client_.on_peer_down(peer);
  router_.expire(peer);
  replicas_.on_peer_down(peer);
  // Report at once, so that others do not mistake a dead node for a cut link.
  send_report();
  connectivity_.update_links();
}

Result<> Engine::on_frame(std::size_t peer, FrameKind kind, std::string_view payload) {
  if (!begin_event()) return {};
  switch (kind) {
    case FrameKind::kMessages:
      return on_messages(peer, decode_messages(payload));
    case FrameKind::kBeats:
      return on_messages(peer, peers_.decode_beats(peer, payload));
    case FrameKind::kRequests:
      return router_.on_requests(peer, payload);
    case FrameKind::kReplies:
      return router_.on_replies(payload);
    case FrameKind::kPledge:
      return formation_.on_pledge(peer, payload);
    case FrameKind::kSystemState:
      return formation_.on_state(payload);
    case FrameKind::kReport:
      return connectivity_.on_report(peer, payload);
    case FrameKind::kDigests:
      return divergence_.on_digests(peer, payload);
    case FrameKind::kAside:
      return health_.on_aside(peer, payload);
    case FrameKind::kLogEnds:
      return lost_syncs_.on_log_ends(peer, payload);
    case FrameKind::kAcknowledged:
      return lost_syncs_.on_acknowledged(peer, payload);
    default:
      return fail(Code::kProtocol, "frame: unexpected kind {}", static_cast<int>(kind));
  }
}

Result<> Engine::on_messages(std::size_t peer, Result<std::vector<raft::Message>> messages) {
  if (!messages) return std::unexpected(messages.error());
  for (raft::Message& message : *messages) {
    const raft::Hdr header = raft::header(message);
    if (topology_.peer_of(header.from) != peer || raft::raw(header.group) >= context_.groups()) continue;
    if (std::holds_alternative<raft::VoteReq>(message)) reaper_.on_vote_request(header);
    const auto* append = std::get_if<raft::AppendReq>(&message);
    const bool from_leader =
        append || std::holds_alternative<raft::BeatReq>(message) || std::holds_alternative<raft::SnapReq>(message);
    Replica* replica = replicas_.recipient(header, from_leader);
    // With no disk space left, this replica falls behind while the others continue.
    if (!replica || (append && !append->entries.empty() && health_.space().critical)) continue;
    replicas_.step(*replica, raft::in::Receive{std::move(message)});
    if (!from_leader || replica->core.leader() != header.from) continue;
    replica->heard = replica->led = context_.now();
    replica->first_heard = std::min(replica->first_heard, context_.now());
  }
  return {};
}

void Engine::on_request(Origin origin, Request request) {
  using Kind = Request::Kind;
  if (request.kind == Kind::kDestroy) return reaper_.serve_destroy(origin, request);
  if (request.kind == Kind::kAmIGone) return reaper_.serve_am_i_gone(origin, request);
  const Replica* replica = replicas_.find(request.shard);
  if (replica && request.kind == Kind::kRows) return repair_.serve_rows(origin, *replica, request);
  if (!replica || replica->stopped || !replica->fenced.empty()) {
    const std::uint32_t leader =
        topology_.member_of(client_.leader_hint(request.shard));  // only this part of a hint is read
    return router_.reply(origin, {.outcome = Reply::Outcome::kNotReplica,
                                  .hint = leader == 0 ? raft::ReplicaId{} : raft::replica_id(leader, 1)});
  }
  if (request.kind == Kind::kShard) return repair_.serve_shard(origin, *replica);
  if (request.kind == Kind::kQuery || request.kind == Kind::kQueryLocal || request.kind == Kind::kQueryStale)
    return queries_.serve(origin, *replica, std::move(request));
  if (!replica->leads())
    return router_.reply(
        origin, {.outcome = Reply::Outcome::kNotLeader, .hint = replica->core.leader().value_or(raft::ReplicaId{})});
  if (request.kind == Kind::kReadIndex) return server_.read_index(std::move(origin), *replica);
  if (health_.space().full) return router_.reply(origin, {.outcome = Reply::Outcome::kDiskFull});
  server_.propose(std::move(origin), *replica, request);
}

// ---- Storage ----

void Engine::on_persisted(LogWriter::Durable durable) {
  context_.post([this, all = std::move(durable)] {
    for (const auto& [shard, seq] : all) replicas_.on_persisted(shard, seq);
  });
}

void Engine::on_applied(std::vector<Applier::Done> results) {
  context_.post([this, all = std::move(results)]() mutable {
    for (Applier::Done& done : all) {
      Replica* replica = replicas_.find(done.shard);
      if (!replica) continue;
      client_.on_answers(done);
      server_.on_applied(done);
      replicas_.on_applied(*replica, done.upto);
      client_.on_applied(*replica);
      divergence_.compare(*replica);
      if (!done.halted.empty()) fences_.halt(*replica, done.halted);
      if (!done.lost.empty()) repair_.on_unreadable(*replica, done.lost);
    }
  });
}

void Engine::on_system_state(SystemState state) {
  context_.post([this, applied = std::move(state)]() mutable { topology_.on_applied(std::move(applied)); });
}

// ---- Events that concern several parts ----

void Engine::on_started(Replica& replica, const LoadedLog& loaded) {
  if (!loaded.fence.empty()) divergence_.restore_fence(replica, loaded.fence);
}

void Engine::on_stepped(Replica& replica, const raft::Output& output, Applier::Job* job) {
  server_.on_stepped(replica, output, job);
  if (job != nullptr) client_.on_committed(replica, *job);
  catch_up_.on_stepped(replica, output);
  if (output.leader_changed) client_.on_leader_changed(replica);
  if (output.became_leader.has_value()) mover_.forget(replica.shard);
}

void Engine::on_serving_changed(Replica& replica) {
  if (on_leadership_) on_leadership_(replica.shard, replica.serving);
  client_.wake(replica.shard);
}

void Engine::stop_serving(Replica& replica) {
  server_.abort(replica.shard);
  client_.on_unreadable(replica);
}

void Engine::on_destroying(Replica& replica) {
  stop_serving(replica);
  catch_up_.on_destroying(replica);
  reaper_.on_destroying(replica);
  fences_.on_destroying(replica);
  divergence_.forget(replica.shard);
  mover_.forget(replica.shard);
}

void Engine::on_rows_replaced(Replica& replica) {
  constexpr std::string_view kWhy = "its rows were restored from another replica";
  divergence_.reset(replica, kWhy);
  fences_.lift(replica, {Fences::kNewerEntry, Fences::kUnreadable}, kWhy);
  client_.on_applied(replica);
}

void Engine::on_ring_changed() {
  next_moves_ = context_.now();
  client_.wake_all();
  context_.request_turn();
}

}  // namespace kraken::group
