#include "src/node/health/peer_watch.h"

#include <algorithm>
#include <cmath>

#include "src/api/admin.h"
#include "src/base/build_info.h"
#include "src/base/human.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/parallel.h"

namespace kraken::health {
namespace {

using SettingsByNode = std::map<std::string, std::map<std::string, std::string>>;

constexpr Duration kProbeTimeout = std::chrono::seconds(2);
constexpr std::size_t kProbesAtOnce = 64;
constexpr double kSkewSecondsMax = 30;

struct PeerProbe {
  ClosedPorts failed;
  bool accepts_any = false;
  std::optional<admin::PeerSummary> summary;
  double clock_offset = 0;
};

double unix_seconds() { return in_seconds(system_clock().wall().time_since_epoch()); }

net::Task<void> probe_port(std::string host, std::uint16_t port, PeerProbe& probe) {
  const auto socket = co_await net::dial(std::move(host), port, kProbeTimeout);
  if (socket) {
    probe.accepts_any = true;
  } else if (socket.error().code == Code::kUnavailable) {
    const std::string& detail = socket.error().detail;
    const std::size_t colon = detail.rfind(": ");
    probe.failed.ports.insert(port);
    probe.failed.error = colon == std::string::npos ? detail : detail.substr(colon + 2);
  }
  co_return Result<>();
}

net::Task<void> fetch_summary(const StatusDeps& deps, std::string label, std::string agents, PeerProbe& probe) {
  auto request = deps.nodes->call(std::move(label), api::kStatus.peer({agents}));
  KR_CO_TRY(probe.summary, co_await net::with_deadline(kProbeTimeout, std::move(request)));
  probe.clock_offset = probe.summary->time - unix_seconds();
  co_return Result<>();
}

/// Names the nodes that deviate from the most common value. Ties go to the first label, so that all nodes agree.
std::vector<Problem> compare_settings(SettingsByNode nodes, std::set<std::string>& other_hashstate) {
  std::set<std::string> keys;
  for (const auto& [label, settings] : nodes)
    for (const auto& [key, value] : settings) keys.insert(key);
  std::map<std::string, std::vector<std::string>> differences;
  for (const std::string& key : keys) {
    std::map<std::string, int> votes;
    for (auto& [label, settings] : nodes) ++votes[settings.try_emplace(key, "unset").first->second];
    const auto& [model, usual] =
        *std::ranges::max_element(nodes, {}, [&](const auto& node) { return votes[node.second.at(key)]; });
    for (const auto& [label, settings] : nodes) {
      if (settings.at(key) == usual.at(key)) continue;
      if (key.starts_with(kHashstatePrefix)) other_hashstate.insert(label);
      differences[label].push_back(
          fmt::format("{} differs ({} here, {} on {})", key, settings.at(key), usual.at(key), model));
    }
  }
  std::vector<Problem> problems;
  for (const auto& [label, sentences] : differences) {
    const std::string text = fmt::format("{}", fmt::join(sentences, "; "));
    problems.push_back(Problem::of(
        ProblemCode::kConfigDiffers, label, label,
        text + (other_hashstate.contains(label) ? "; the ring does not change until all nodes agree"
                                                : "; the result of a request depends on the node that serves it")));
  }
  return problems;
}

void compare_clocks(const std::multimap<double, std::string>& offsets, std::vector<Problem>& problems) {
  const auto& [median, model] = *std::next(offsets.begin(), std::ssize(offsets) / 2);
  for (const auto& [offset, label] : offsets)
    if (std::abs(offset - median) > kSkewSecondsMax)
      problems.push_back(Problem::of(
          ProblemCode::kClockSkew, label, label,
          fmt::format("the clock is {} {} {}'s, so valid tokens and certificates may be rejected",
                      human_duration(std::abs(offset - median)), offset < median ? "behind" : "ahead of", model)));
}

}  // namespace

admin::PeerSummary peer_summary(const StatusDeps& deps, const std::string& agents) {
  admin::PeerSummary summary{std::string(build_version()), unix_seconds(), deps.is_listening(), deps.settings()};
  if (agents.empty()) return summary;
  const std::string wanted = "," + agents + ",";
  for (const AgentSeen& agent : agents_seen(deps))
    if (agent.health && wanted.contains("," + agent.address + ","))
      summary.agents[agent.address] = {in_seconds(agent.heard), static_cast<double>(agent.health->uptime_s)};
  return summary;
}

net::Task<void> PeerWatch::check(const StatusDeps& deps) {
  const std::string suspects = fmt::format("{}", fmt::join(suspect_peers(agents_seen(deps)), ","));
  std::map<std::string, PeerProbe> probes;
  std::vector<net::Task<void>> work;
  for (const peers::Member& peer : deps.nodes->members()) {
    if (peer.leaves || peer.label == deps.self) continue;
    work.push_back(fetch_summary(deps, peer.label, suspects, probes[peer.label]));
    for (const auto& [role, port] : deps.roles) work.push_back(probe_port(peer.host, port, probes[peer.label]));
  }
  co_await net::parallel(std::move(work), kProbesAtOnce);

  std::vector<ClosedPorts> closed;
  auto failed_before = std::exchange(last_failed_, {});
  SettingsByNode settings{{deps.self, deps.settings()}};
  std::multimap<double, std::string> offsets{{0.0, deps.self}};
  std::multimap<std::string, admin::AgentPresence> running;
  running.merge(peer_summary(deps, suspects).agents);
  for (auto& [label, probe] : probes) {
    if (probe.summary) running.merge(probe.summary->agents);
    if (probe.summary) offsets.emplace(probe.clock_offset, label);
    // Defaults and checksums may change between releases.
    if (probe.summary && probe.summary->version == build_version()) settings[label] = probe.summary->settings;
    if (!(probe.summary ? probe.summary->listening : probe.accepts_any)) continue;  // down, starting or stopping
    last_failed_[label] = probe.failed;
    std::erase_if(probe.failed.ports, [&](std::uint16_t port) { return !failed_before[label].ports.contains(port); });
    std::set<std::string> roles;
    for (const auto& [role, port] : deps.roles)
      if (probe.failed.ports.contains(port)) roles.insert(role);
    if (!roles.empty())
      closed.push_back({label, probe.failed.error, probe.failed.ports, roles.contains("admin"),
                        roles.contains("origin") || roles.contains("raft")});
  }

  // Hashstates differ for a while in every ring change.
  std::set<std::string> other_hashstate;
  std::vector<Problem> found = compare_settings(settings, other_hashstate);
  const MonotonicTime now = system_clock().monotonic();
  const bool differ = !other_hashstate.empty();
  hashstates_differ_since_ = differ ? std::optional(hashstates_differ_since_.value_or(now)) : std::nullopt;
  if (differ && now - *hashstates_differ_since_ <= deps.hashstate_grace) {
    for (auto& [label, values] : settings)
      std::erase_if(values, [](const auto& entry) { return entry.first.starts_with(kHashstatePrefix); });
    other_hashstate.clear();
    found = compare_settings(settings, other_hashstate);
  }
  compare_clocks(offsets, found);
  if (!running.empty())
    if (const auto blocked = blocked_peers(agents_seen(deps), running)) found.push_back(*blocked);

  const std::scoped_lock lock(mutex_);
  closed_ = std::move(closed);
  problems_ = std::move(found);
  co_return Result<>();
}

std::vector<ClosedPorts> PeerWatch::closed_ports() const {
  const std::scoped_lock lock(mutex_);
  return closed_;
}

std::vector<Problem> PeerWatch::problems() const {
  const std::scoped_lock lock(mutex_);
  return problems_;
}

}  // namespace kraken::health
