#include "src/agent/cluster/node_requests.h"

#include <list>

#include "http/errors.h"
#include "src/agent/cluster/known_nodes.h"
#include "src/api/uber.h"
#include "src/base/log.h"
#include "src/core/agent_policy.h"
#include "src/core/cluster_header.h"
#include "src/net/deadline.h"

namespace kraken::agent {

/// One request and its attempts, which may outlive it.
class NodeRequests::Call : public std::enable_shared_from_this<Call> {
 public:
  using Node = NodeHealth::Node;
  static constexpr Duration kTick = std::chrono::milliseconds(250);

  Call(NodeRequests& owner, api::Request message, NodeRequest request, const std::vector<Node>& nodes)
      : owner_(owner),
        message_(std::move(message)),
        request_(std::move(request)),
        failures_left_(std::max(kFailuresMin, nodes.size() / 2 + 1)) {
    for (const Node& node : nodes) untried_.push_back(node);
  }

  net::Task<http::Answer> run() {
    while (!result_ && !is_hopeless()) {
      const std::uint64_t seen = changed_.version();
      const MonotonicTime next = std::min(start_due_attempt(), deadline_);
      const Duration pause = next > now() ? std::min(next - now(), kTick) : kTick;
      const auto woken = co_await changed_.wait(seen, pause);
      if (!woken && woken.error().code == Code::kCancelled && !result_) result_ = std::unexpected(woken.error());
    }
    if (!result_ && !best_ && now() >= deadline_)
      for (const Attempt& attempt : running_) health_.demote(attempt.node, State::kDown, now());
    auto result = std::exchange(result_, http::Answer()).value_or(std::move(best_));
    if (stream_) KR_CO_CHECK(co_await read_lines(*std::move(stream_)));
    co_return result;
  }

  std::shared_ptr<Call> repeated(const std::vector<Node>& nodes) const {
    return std::make_shared<Call>(owner_, message_, request_, nodes);
  }
  /// Ports that another cluster serves, if none of this cluster's has responded.
  std::size_t taken_over() const { return was_answered_ ? 0 : taken_over_; }

 private:
  using Pace = api::Pace;
  using State = NodeHealth::State;
  static constexpr std::size_t kFailuresMin = 3;
  static constexpr std::uint64_t kDrainedBytesMax = 1 << 20;  // of an unwanted response, to keep its connection
  static constexpr Backoff kRetry{std::chrono::milliseconds(100), std::chrono::seconds(4)};
  static constexpr Duration kDialTimeout = std::chrono::milliseconds(2500);  // TCP repeats itself after a second
  static constexpr Duration kGrace = NodeHealth::kPeersAfter;  // for a node to respond, however bad things look

  struct Attempt {
    Node node;
    MonotonicTime began;
    bool is_receiving = false;
  };
  using Attempts = std::list<Attempt>;
  struct Stream {
    Node node;
    http::ClientResponse response;
  };

  static MonotonicTime now() { return system_clock().monotonic(); }
  static std::string name_of(const Node& node) { return fmt::format("{}:{}", node.host, node.port); }
  bool is_receiving() const { return std::ranges::any_of(running_, &Attempt::is_receiving); }
  bool has_candidates() const { return failures_left_ > 0 && !(untried_.empty() && again_.empty()); }

  bool is_hopeless() {
    if (is_receiving()) return now() - began_ >= timeout_;
    if (running_.empty()) return !has_candidates() || std::max(now(), retry_at_) >= deadline_;
    health_.waiting(now());
    const Duration silence = health_.silence(now());
    if (silence >= NodeHealth::kProbeAfter && pace_ != Pace::kProbe) owner_.start_probe();
    const Duration least = message_.limits.is_optional ? NodeHealth::kStuckAfter : NodeHealth::kDownAfter;
    const Duration silence_max =
        std::clamp(health_.late_after(running_.front().node, now()), least, NodeHealth::kDownAfter);
    const auto is_down = [this](const Attempt& attempt) { return health_.is_host_down(attempt.node, now()); };
    const bool awaits_only_down = has_failed_ && untried_.empty() && std::ranges::all_of(running_, is_down);
    return now() >= deadline_ || ((silence >= silence_max || awaits_only_down) && now() - began_ >= kGrace);
  }

  Duration hedge_delay(const Node& node) const {
    if (pace_ == Pace::kQuick) return kTick;
    if (pace_ == Pace::kProbe) return kTick * std::ssize(running_);  // it must reach three hosts within kGrace
    const int ticks = pace_ == Pace::kHeld ? 8 : 2;
    return std::clamp(health_.late_after(node, now()), ticks * kTick, NodeHealth::kStuckAfter);
  }

  /// Returns when the next one may be due.
  MonotonicTime start_due_attempt() {
    if (is_receiving()) return deadline_;
    if (running_.empty() || (needs_attempt_ && has_candidates())) {
      if (untried_.empty() && now() < retry_at_) return retry_at_;
      start_best(untried_.empty() ? again_ : untried_);
      return deadline_;
    }
    const Attempt& last = running_.back();
    if (untried_.empty()) {
      repeat_if_stuck(running_.front());
    } else if (const MonotonicTime due = last.began + hedge_delay(last.node); now() < due) {
      return due;
    } else if (pace_ == Pace::kProbe || is_failover(last.node, *best_of(untried_)) || health_.take_hedge(now())) {
      owner_.hedges_.add();
      start_best(untried_);
    }
    return deadline_;
  }

  /// No other node is left, but the fault may be the connection's.
  void repeat_if_stuck(const Attempt& attempt) {
    const Duration limit = std::max(NodeHealth::kStuckAfter, health_.late_after(attempt.node, now()));
    if (was_repeated_ || now() - attempt.began < limit || !health_.take_hedge(now())) return;
    was_repeated_ = true;
    owner_.hedges_.add();
    start(attempt.node, health_.heard(attempt.node) <= attempt.began);
  }

  /// Leaving a bad node for a fast one adds no load to a busy cluster, so it needs no budget.
  bool is_failover(const Node& from, const Node& to) const {
    return state_of(to) < state_of(from) && (state_of(from) == State::kDown || is_fast(to));
  }

  /// A busy node still answers cheap requests at once, so it must also owe no late response at this pace.
  bool is_fast(const Node& node) const {
    const MonotonicTime recently = now() - 2 * kTick;
    const auto first_since = [&](MonotonicTime time) { return owner_.open_.lower_bound({name_of(node), pace_, time}); };
    return health_.heard(node) > recently && health_.late_after(node, now()) < kTick &&
           first_since(MonotonicTime::min()) == first_since(recently);
  }

  State state_of(const Node& node) const { return health_.state(node, now()); }
  std::list<Node>::iterator best_of(std::list<Node>& nodes) const {
    // With under a second before a fallback, the node that responded last is the safest choice.
    const bool is_urgent = pace_ == Pace::kProbe || (pace_ == Pace::kQuick && !running_.empty());
    return std::ranges::min_element(nodes, {}, [&](const Node& node) {
      const auto is_same_host = [&](const Attempt& attempt) { return attempt.node.host == node.host; };
      const Duration unheard =
          is_urgent ? began_ - std::max(health_.heard(node), began_ - NodeRequest::kTimeout) : Duration();
      return std::tuple(is_urgent && std::ranges::any_of(running_, is_same_host), state_of(node), unheard);
    });
  }

  void start_best(std::list<Node>& nodes) {
    const auto best = best_of(nodes);
    start(*best, false);
    nodes.erase(best);
  }

  void start(const Node& node, bool discards_idle) {
    needs_attempt_ = false;
    health_.sent(now());
    owner_.attempts_.add();
    const auto attempt = running_.insert(running_.end(), {node, now()});
    owner_.scope_.spawn("agent.node_request", run_attempt(shared_from_this(), attempt, discards_idle));
  }

  /// An attempt that nobody waits for goes on for a while: its response tells about the node, and frees the connection.
  net::Task<void> run_attempt(std::shared_ptr<Call> /*keeps_alive*/, Attempts::iterator attempt, bool discards_idle) {
    const auto is_useful = [&] {
      // A demotion must not expire while the node still owes a response, and others respond.
      if (result_ && health_.heard(attempt->node) <= attempt->began && health_.heard() > attempt->began + kGrace &&
          state_of(attempt->node) < State::kSlow)
        health_.demote(attempt->node, State::kSlow, now());
      return !result_ || now() - attempt->began < NodeHealth::kDownAfter + kGrace;
    };
    const auto open = owner_.open_.emplace(name_of(attempt->node), pace_, attempt->began);
    auto response = co_await net::while_alive(is_useful, exchange(*attempt, discards_idle), {});
    owner_.open_.erase(open);
    const Attempt ended = *attempt;
    running_.erase(attempt);
    health_.ended();
    if (!response && response.error().code != Code::kTooLarge) {
      health_.demote(ended.node, State::kDown, now());
      log::debug("agent.host_failed", "host={} target={} error={}", name_of(ended.node), message_.target,
                 response.error().to_string());
    }
    if (!result_) judge(ended, std::move(response));
    changed_.notify();
    co_return Result<>();
  }

  net::Task<http::Answer> exchange(Attempt& attempt, bool discards_idle) {
    http::ClientRequest sent;
    sent.method = message_.method;
    sent.host = attempt.node.host;
    sent.port = attempt.node.port;
    sent.target = message_.target;
    sent.headers = message_.headers;
    sent.headers.add(http::kTimeoutHeader, std::to_string((deadline_ - now()) / std::chrono::milliseconds(1)));
    if (owner_.checks_pull_secrets) sent.headers.add(kPassthroughHeader, "1");
    if (auto id = owner_.hosts_.known ? owner_.hosts_.known->cluster() : ""; !id.empty())
      sent.headers.add(kExpectedClusterHeader, std::move(id));
    sent.body = message_.body;
    sent.dial_timeout = kDialTimeout;
    sent.timeout = sent.handshake_timeout = timeout_;
    sent.idle_timeout =
        std::min(NodeHealth::kDownAfter, (request_.take_line ? NodeHealth::kProbeAfter : 2 * NodeHealth::kStuckAfter) +
                                             health_.late_after(attempt.node, now()));
    sent.discards_idle = discards_idle;
    KR_CO_TRY(auto response, co_await owner_.client_.send(std::move(sent)));
    if (response.status == 421) {
      ++taken_over_;
      co_return fail(Code::kUnavailable, "it belongs to another cluster");
    }
    const bool is_typical = pace_ != Pace::kHeld && pace_ != Pace::kProbe && response.status < 500;
    health_.responded(attempt.node, is_typical ? std::optional(now() - attempt.began) : std::nullopt, now());
    attempt.is_receiving = true;
    http::Answer whole{response.status, response.headers, {}};
    if (request_.take_line && response.status == 200) {
      if (!result_) stream_.emplace(attempt.node, std::move(response));
    } else if (!result_ || response.content_length <= kDrainedBytesMax) {
      KR_CO_TRY(whole.body,
                co_await response.read_all(response.status < 300 ? message_.limits.response_bytes : kDrainedBytesMax));
    }
    co_return whole;
  }

  void judge(const Attempt& attempt, Result<http::Answer> response) {
    const Node& node = attempt.node;
    needs_attempt_ = true;
    if (!response) {
      const Error& error = response.error();
      if (error.code == Code::kTooLarge) return finish(attempt, std::move(response));
      if (!was_answered_) best_ = std::unexpected(error.within(name_of(node)).as(Code::kUnavailable));
      if (error.code != Code::kUnavailable && error.code != Code::kDenied) retry(node, error.code == Code::kOverloaded);
      return;
    }
    const auto& [status, headers, body] = *response;
    const bool is_stale_404 = status == 404 && headers.has("Warning");
    const bool is_unknown =
        owner_.client_.has_identity() && (status == 401 || (status == 403 && body.contains("client certificate")));
    if (pace_ == Pace::kProbe || (status < 500 && status != 429 && !is_stale_404 && !is_unknown))
      return finish(attempt, std::move(response));

    Error error = api::error_of(*response, name_of(node)).as(Code::kUnavailable);
    const bool is_refusal = error.is_refusal();
    if (is_refusal && error.blame != Blame::kAccess) return finish(attempt, std::unexpected(std::move(error)));
    // Another node may have better credentials for the backend, but this one would only repeat itself.
    if (is_refusal && failures_left_ > 0) --failures_left_;
    if (is_unknown)
      error = {Code::kDenied, "the nodes do not accept this agent's certificate: " + error.detail, Refused::kLogin};
    const bool is_busy = headers.has(http::kBusyHeader);
    const bool has_timed_out = !is_busy && now() - attempt.began >= NodeHealth::kStuckAfter;
    if (!is_refusal && !is_stale_404 && !has_timed_out && !(is_unknown && was_answered_)) retry(node, is_busy);
    was_answered_ = true;
    has_failed_ |= !is_busy;
    if (is_stale_404 && request_.takes_stale_404) {
      best_ = std::move(response);
      // The others get a moment to know better. This caller has served the tag, which has probably been deleted.
      if (message_.limits.is_optional) deadline_ = std::min(deadline_, now() + 2 * kTick);
    } else if (!best_) {
      best_ = std::unexpected(std::move(error));
    }
    // This node answers probes, so the silence of the others would otherwise never end the request.
    if (!is_busy) deadline_ = std::min(deadline_, now() + (has_timed_out ? kGrace : NodeHealth::kDownAfter));
  }

  void retry(const Node& node, bool is_busy) {
    if (!is_busy && failures_left_ > 0) --failures_left_;
    again_.push_back(node);
    if (untried_.empty()) retry_at_ = now() + kRetry.delay(retries_ += is_busy ? 2 : 1);
  }

  void finish(const Attempt& winner, Result<http::Answer> result) {
    result_ = std::move(result);
    for (const Attempt& other : running_)
      if (other.began < winner.began && health_.heard(other.node) <= other.began)
        health_.demote(other.node, State::kSlow, now());
  }

  net::Task<void> read_lines(Stream stream) {
    for (;;) {
      auto line = co_await stream.response.read_line(message_.limits.response_bytes);
      if (!line && line.error().code == Code::kCancelled) co_return std::unexpected(line.error());
      if (!line) {
        health_.demote(stream.node, State::kDown, now());
        co_return std::unexpected(line.error().within(name_of(stream.node)).as(Code::kUnavailable));
      }
      if (line->empty()) co_return Result<>();
      health_.responded(stream.node, std::nullopt, now());
      KR_CO_CHECK(co_await request_.take_line(*std::move(line)));
    }
  }

  NodeRequests& owner_;
  NodeHealth& health_ = owner_.health_;
  const api::Request message_;
  const NodeRequest request_;
  const Pace pace_ = message_.limits.pace;
  const Duration timeout_ = message_.timeout_or(NodeRequest::kTimeout);
  const MonotonicTime began_ = now();
  MonotonicTime deadline_ = began_ + timeout_;

  std::list<Node> untried_;
  std::list<Node> again_;  // they may do better after a backoff
  Attempts running_;       // oldest first
  std::size_t failures_left_;
  std::uint32_t retries_ = 0;
  std::size_t taken_over_ = 0;
  MonotonicTime retry_at_{};
  bool needs_attempt_ = false;  // in place of one that has failed
  bool was_repeated_ = false;
  bool was_answered_ = false;
  bool has_failed_ = false;  // with an error that load does not explain

  Result<http::Answer> best_ = fail(Code::kUnavailable, "no node responded");
  std::optional<Result<http::Answer>> result_;  // set: the request has ended
  std::optional<Stream> stream_;
  net::Event changed_;
};

Hosts& NodeRequests::hosts_of(http::Ports ports) const {
  if (ports.has(http::Port::kTrackerPort)) return *hosts_.trackers;
  return ports.has(http::Port::kIndexPort) ? *hosts_.build_indexes : *hosts_.origins;
}

net::Task<http::Answer> NodeRequests::send(api::Request message, NodeRequest request) {
  Hosts* const hosts = request.hosts != nullptr ? request.hosts : &hosts_of(message.ports);
  return net::on(scope_.executor(), run({hosts}, std::move(message), std::move(request)));
}

net::Task<http::Answer> NodeRequests::run(std::vector<Hosts*> roles, api::Request message, NodeRequest request) {
  std::vector<net::HostPort> nodes;
  for (Hosts* hosts : roles) {
    KR_CO_TRY(const auto order, co_await hosts->in_order(request.key));
    nodes.append_range(order);
  }
  auto call = std::make_shared<Call>(*this, std::move(message), std::move(request), nodes);
  auto response = co_await call->run();
  if (response || !hosts_.known || 2 * call->taken_over() <= nodes.size()) co_return response;
  log::warn("agent.cluster_replaced", "most nodes belong to another cluster, which this agent now uses");
  hosts_.known->forget_cluster();
  call = call->repeated(nodes);
  co_return co_await call->run();
}

NodeRequests::Probes::FlightPtr NodeRequests::start_probe() {
  return probes_.start(scope_, {}, [this](const auto&) { return probe(); });
}

net::Task<void> NodeRequests::probe() {
  api::Request readiness = api::kStandardCalls.readiness();
  readiness.limits.pace = api::Pace::kProbe;
  readiness.limits.is_optional = true;
  std::vector roles{hosts_.trackers.get(), hosts_.build_indexes.get()};
  const auto response = co_await run(std::move(roles), std::move(readiness), {.key = home});
  const bool is_unreachable = !response && response.error().code == Code::kUnavailable;
  if (is_unreachable && !was_unreachable_)
    log::warn("agent.cluster_silent", "no node responds; serving what this agent and its peers have");
  if (response && was_unreachable_) log::info("agent.cluster_answers", "the cluster is reachable again");
  was_unreachable_ = is_unreachable;
  co_return Result<>();
}

net::Task<bool> NodeRequests::any_responds(Duration silence_max) {
  const MonotonicTime began = system_clock().monotonic();
  const auto flight = start_probe();
  for (MonotonicTime now = began; !flight->ended && health_.heard() < began; now = system_clock().monotonic()) {
    if (health_.silence(now) >= silence_max && now - flight->began >= Call::kTick) break;
    const auto ended = co_await flight->wait(Call::kTick);
    if (!ended && ended.error().code == Code::kCancelled) co_return std::unexpected(ended.error());
  }
  co_return health_.heard() >= flight->began;
}

}  // namespace kraken::agent
