#include "src/node/health/symptoms.h"

#include <algorithm>

#include "src/base/human.h"

namespace kraken::health {
namespace {

constexpr std::size_t kSuspectsMax = 32;
constexpr double kBlockedSecondsMin = 20;  // an agent notices sooner that a restarted peer is back

std::string failure_text(const Outcomes& outcomes, std::string_view what) {
  return fmt::format("{} of {} recent {} failed, including on {}; the commonest error is: {}", outcomes.failed,
                     outcomes.ok + outcomes.failed, what, fmt::join(outcomes.hosts, ", "), outcomes.commonest_error());
}

}  // namespace

Problems symptoms_of(const Traffic& traffic) {
  Problems all;
  if (traffic.pulls.keeps_failing())
    all.push_back(Problem::of(ProblemCode::kPullsFailing, "", "pulls", failure_text(traffic.pulls, "pull requests")));
  if (traffic.pushes.keeps_failing())
    all.push_back(
        Problem::of(ProblemCode::kPushesFailing, "", "pushes", failure_text(traffic.pushes, "push requests")));
  if (traffic.peers.keeps_failing() && traffic.peers.failed > traffic.peers.ok)
    all.push_back(Problem::of(ProblemCode::kPeersFailing, "", "handshakes",
                              failure_text(traffic.peers, "handshakes between agents")));
  return all;
}

Traffic assess_traffic(const std::string& label, const Traffic& own, const std::vector<AgentSeen>& agents,
                       Problems& problems) {
  Traffic all;
  Outcomes failing;  // the pulls of the hosts on which they keep failing
  const auto add = [&](const Traffic& traffic, Duration age, const std::string& host) {
    Traffic aged;
    aged.add(traffic, age, host);
    all.add(aged);
    if (aged.pulls.keeps_failing()) failing.add(aged.pulls);
  };
  add(own, {}, label);
  for (const AgentSeen& agent : agents)
    if (agent.health) add(agent.health->traffic, agent.heard, agent.name);
  std::ranges::move(symptoms_of(all), std::back_inserter(problems));
  // Otherwise the rest of the fleet would hide them.
  if (failing.failed > 0 && all.pulls.are_failures_rare())
    problems.push_back(Problem::of(ProblemCode::kHostFailing, "", *failing.hosts.begin(),
                                   failure_text(failing, "pull requests of a few hosts")));
  return all;
}

std::set<std::string> suspect_peers(const std::vector<AgentSeen>& agents) {
  std::map<std::string, std::size_t> reports;
  for (const AgentSeen& agent : agents)
    if (agent.health)
      for (const UnreachablePeer& peer : agent.health->unreachable) ++reports[peer.address];
  std::multimap<std::size_t, std::string, std::greater<>> ranked;
  for (const auto& [address, count] : reports) ranked.emplace(count, address);
  std::set<std::string> suspects;
  for (const auto& [count, address] : ranked)
    if (suspects.size() < kSuspectsMax) suspects.insert(address);
  return suspects;
}

std::optional<Problem> blocked_peers(const std::vector<AgentSeen>& agents,
                                     const std::multimap<std::string, admin::AgentPresence>& running) {
  for (const AgentSeen& agent : agents) {
    const double report_age = in_seconds(agent.heard);
    if (!agent.health || AgentStatus{.heard_s = report_age}.is_overdue()) continue;
    for (const UnreachablePeer& peer : agent.health->unreachable) {
      const double lasted = peer.for_s + report_age;
      for (auto [at, end] = running.equal_range(peer.address); at != end; ++at) {
        const auto [heard, uptime] = at->second;
        if (heard >= lasted || std::min(lasted, uptime + heard) < kBlockedSecondsMin) continue;
        return Problem::of(
            ProblemCode::kPeersFailing, "", "connections",
            fmt::format("agents download from the nodes because they reach no peer: {} cannot connect to the "
                        "running agent at {} ({}); allow TCP port {} between the hosts",
                        agent.name, peer.address, peer.error, peer.port));
      }
    }
  }
  return std::nullopt;
}

}  // namespace kraken::health
