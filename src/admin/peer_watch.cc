#include "src/admin/peer_watch.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "src/admin/ask_node.h"
#include "src/base/build_info.h"
#include "src/base/human.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/parallel.h"

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using SettingsByNode = std::map<std::string, std::map<std::string, std::string>>;

constexpr Duration kProbeTimeout = std::chrono::seconds(2);
constexpr std::size_t kProbesAtOnce = 64;
constexpr double kSkewSecondsMax = 30;

struct PeerProbe {
  ClosedPorts failed;
  bool accepts_any = false;
  json summary = json::object();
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

net::Task<void> fetch_summary(const StatusDeps& deps, std::string label, PeerProbe& probe) {
  auto request = ask_node(*deps.client, deps.addresses, std::move(label), http::Method::kGet, "/status/peer");
  KR_CO_TRY(probe.summary, co_await net::with_deadline(kProbeTimeout, std::move(request)));
  probe.clock_offset = probe.summary.value("time", 0.0) - unix_seconds();
  co_return Result<>();
}

/// Names the nodes that deviate from the most common value. Ties go to the first label, so that all nodes agree.
std::vector<Problem> compare_settings(SettingsByNode nodes) {
  std::set<std::string> keys;
  for (const auto& [label, settings] : nodes)
    for (const auto& [key, value] : settings) keys.insert(key);
  std::map<std::string, std::vector<std::string>> differences;
  for (const std::string& key : keys) {
    std::map<std::string, int> votes;
    for (auto& [label, settings] : nodes) ++votes[settings.try_emplace(key, "unset").first->second];
    const auto& [model, usual] =
        *std::ranges::max_element(nodes, {}, [&](const auto& node) { return votes[node.second.at(key)]; });
    for (const auto& [label, settings] : nodes)
      if (settings.at(key) != usual.at(key))
        differences[label].push_back(
            fmt::format("{} differs ({} here, {} on {})", key, settings.at(key), usual.at(key), model));
  }
  std::vector<Problem> problems;
  for (const auto& [label, sentences] : differences) {
    const std::string text = fmt::format("{}", fmt::join(sentences, "; "));
    problems.push_back(
        {"config_differs", label, label,
         text + (text.contains(kHashstatePrefix) ? "; the ring does not change until all nodes agree"
                                                 : "; the result of a request depends on the node that serves it")});
  }
  return problems;
}

void compare_clocks(const std::multimap<double, std::string>& offsets, std::vector<Problem>& problems) {
  const auto& [median, model] = *std::next(offsets.begin(), std::ssize(offsets) / 2);
  for (const auto& [offset, label] : offsets)
    if (std::abs(offset - median) > kSkewSecondsMax)
      problems.push_back(
          {"clock_skew", label, label,
           fmt::format("the clock is {} {} {}'s, so valid tokens and certificates may be rejected",
                       human_duration(std::abs(offset - median)), offset < median ? "behind" : "ahead of", model)});
}

}  // namespace

json peer_summary(const StatusDeps& deps) {
  return {{"version", build_version()},
          {"time", unix_seconds()},
          {"listening", deps.is_listening()},
          {"settings", deps.settings()}};
}

net::Task<void> PeerWatch::check(const StatusDeps& deps) {
  std::map<std::string, PeerProbe> probes;
  std::vector<net::Task<void>> work;
  for (const StatusMember& peer : deps.members()) {
    if (peer.leaves || peer.label == deps.self) continue;
    work.push_back(fetch_summary(deps, peer.label, probes[peer.label]));
    for (const auto& [role, port] : deps.roles) work.push_back(probe_port(peer.host, port, probes[peer.label]));
  }
  co_await net::parallel(std::move(work), kProbesAtOnce);

  std::map<std::string, ClosedPorts> closed;
  auto failed_before = std::exchange(last_failed_, {});
  SettingsByNode settings{{deps.self, deps.settings()}};
  std::multimap<double, std::string> offsets{{0.0, deps.self}};
  for (auto& [label, probe] : probes) {
    if (!probe.summary.empty()) offsets.emplace(probe.clock_offset, label);
    // Defaults and checksums may change between releases.
    if (probe.summary.value("version", "") == build_version()) probe.summary["settings"].get_to(settings[label]);
    if (!probe.summary.value("listening", probe.accepts_any)) continue;  // down, starting or stopping
    last_failed_[label] = probe.failed;
    std::erase_if(probe.failed.ports, [&](std::uint16_t port) { return !failed_before[label].ports.contains(port); });
    if (!probe.failed.ports.empty()) closed[label] = probe.failed;
  }

  // Hashstates differ for a while in every ring change.
  std::vector<Problem> found = compare_settings(settings);
  const MonotonicTime now = system_clock().monotonic();
  const bool differ =
      std::ranges::any_of(found, [](const Problem& one) { return one.text.contains(kHashstatePrefix); });
  hashstates_differ_since_ = differ ? std::optional(hashstates_differ_since_.value_or(now)) : std::nullopt;
  if (differ && now - *hashstates_differ_since_ <= deps.hashstate_grace) {
    for (auto& [label, values] : settings)
      std::erase_if(values, [](const auto& entry) { return entry.first.starts_with(kHashstatePrefix); });
    found = compare_settings(settings);
  }
  compare_clocks(offsets, found);

  const std::scoped_lock lock(mutex_);
  closed_ = std::move(closed);
  problems_ = std::move(found);
  co_return Result<>();
}

std::map<std::string, ClosedPorts> PeerWatch::closed_ports() const {
  const std::scoped_lock lock(mutex_);
  return closed_;
}

std::vector<Problem> PeerWatch::problems() const {
  const std::scoped_lock lock(mutex_);
  return problems_;
}

}  // namespace kraken::admin
