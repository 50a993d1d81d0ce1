#include "src/agent/heartbeat.h"

#include <algorithm>
#include <utility>

#include "src/base/backoff.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

constexpr Duration kBeatInterval = 30s;  // An agent is missing after three (src/node/tracker/agents.h).
constexpr Backoff kTroubledPause{1s, kBeatInterval};

/// Uber Kraken's trackers do not know the route.
bool is_failure(const Result<api::HeartbeatReply>& reply) { return !reply && reply.error().code != Code::kNotFound; }

}  // namespace

Heartbeat::Heartbeat(Cluster& cluster, const HealthWatch& health, net::Event& requested, Writer write, Listener listen,
                     net::WorkerScope& scope)
    : cluster_(cluster),
      health_(health),
      requested_(requested),
      write_(std::move(write)),
      listen_(std::move(listen)),
      scope_(scope) {
  scope.add(
      {.name = "agent.heartbeat",
       .step = [this] { return beat(); },
       .pause =
           [this] { return troubled_beats_ == 0 ? jittered(kBeatInterval) : kTroubledPause.delay(troubled_beats_); },
       .first = net::Worker::kAtOnce,
       .woken_by = &requested_});
  scope.add({.name = "agent.news", .step = [this] { return look_for_news(); }, .every = HealthWatch::kTroubleInterval});
}

net::Task<> Heartbeat::beat() {
  reported_.reset();
  KR_CO_TRY(Report report, co_await write_(is_cluster_ready_));
  api::Heartbeat& message = report.message;
  const PullTotals totals = pull_totals();
  message.pulled = totals - acknowledged_;
  if (message.health && message.health->last_hour)  // After a long outage, the rest is too old to count.
    message.pulled = message.pulled->with(*message.health->last_hour, std::ranges::min);
  api::Heartbeat farewell{.name = message.name, .address = message.address, .port = message.port, .leaves = true};
  // If no node can be told of the move, the old address counts as missing.
  if (const auto before = std::exchange(farewell_, farewell); before && before->address != message.address)
    std::ignore = co_await cluster_.tell_all(*before);

  const auto reply = co_await cluster_.tell(message, std::hash<std::string>{}(message.address));
  if (!reply && reply.error().code == Code::kCancelled) co_return std::unexpected(reply.error());
  if (reply) acknowledged_ = totals;
  set_pace(report, reply);
  if (reply && !reply->node.empty()) {
    farewell.except = reply->node;
    if (const std::string before = std::exchange(node_, reply->node); !before.empty() && before != node_)
      scope_.spawn("agent.moved", leave_other_nodes(std::move(farewell)));
  }
  KR_CO_CHECK(co_await listen_(message, reply));
  reported_ = message.health;
  if (is_failure(reply)) co_return std::unexpected(reply.error());
  co_return Result<>();
}

void Heartbeat::set_pace(const Report& report, const Result<api::HeartbeatReply>& reply) {
  const bool says_ready = reply && reply->ready;
  // The report assumed that the cluster is ready, or it may name the failure that has just ended.
  const bool is_outdated = (is_cluster_ready_ && !says_ready) || (has_failed_ && !report.message.problem.empty());
  is_cluster_ready_ = says_ready && report.is_ready;
  has_failed_ = is_failure(reply);
  troubled_beats_ = has_failed_ || !report.is_ready || is_outdated ? troubled_beats_ + 1 : 0;
}

net::Task<> Heartbeat::look_for_news() {
  if (reported_ && health_.has_news_since(*reported_)) requested_.notify();
  co_return Result<>();
}

net::Task<> Heartbeat::leave_other_nodes(api::Heartbeat farewell) {
  constexpr int kTriesMax = 30;
  std::vector<net::HostPort> silent;
  for (int tries = 0; tries < kTriesMax && node_ == farewell.except; ++tries) {
    KR_CO_TRY(silent, co_await cluster_.tell_all(farewell, std::move(silent)));
    if (silent.empty()) break;
    KR_CO_CHECK(co_await net::sleep_for(2s));
  }
  co_return Result<>();
}

net::Task<> Heartbeat::leave() {
  if (!farewell_) co_return Result<>();
  farewell_->pulled = pull_totals() - acknowledged_;
  KR_CO_CHECK(co_await cluster_.tell_all(*farewell_));
  co_return Result<>();
}

}  // namespace kraken::agent
