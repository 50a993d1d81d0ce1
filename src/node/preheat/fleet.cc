#include "src/node/preheat/fleet.h"

#include <fnmatch.h>

#include <algorithm>
#include <charconv>

#include "http/client.h"
#include "http/errors.h"
#include "src/api/teams.h"
#include "src/net/parallel.h"
#include "src/node/peers/ask_node.h"

namespace kraken::preheat {
namespace {

constexpr Duration kHeartbeat = std::chrono::seconds(30);
constexpr std::size_t kPollsPerSecond = 200;  // that a node's agents send together
constexpr std::size_t kPatternsMax = 100;
constexpr std::size_t kTargetsMax = 50'000;

using Roster = std::map<std::string, std::set<std::string>>;  // addresses by name

struct NodeAgents {
  Roster agents;
  bool just_started = false;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(NodeAgents, agents, just_started)

using NodeProgress = std::map<std::string, std::pair<std::uint32_t, Progress>>;  // by target, with its age in ms

bool is_pattern(const std::string& selector) {
  return selector == "all" || selector.ends_with('%') || selector.find_first_of("*?[") != std::string::npos;
}

/// Ranks by hash, so that a larger share includes a smaller one.
Result<std::vector<std::string>> share_of(const Roster& roster, const std::string& selector) {
  std::size_t percent = 0;
  if (std::from_chars(selector.data(), &selector.back(), percent).ptr != &selector.back() || percent < 1 ||
      percent > 100)
    return fail(Code::kInvalidArgument, "invalid share of agents {}: expected 1% to 100%", selector);
  std::map<Digest, std::string> ranked;
  for (const auto& [name, addresses] : roster) ranked.emplace(Digest::of(name), name);
  std::vector<std::string> names;
  for (const auto& [rank, name] : ranked)
    if (names.size() * 100 < roster.size() * percent) names.push_back(name);
  return names;
}

Result<std::vector<std::string>> names_for(const Roster& roster, const std::string& selector) {
  if (selector.empty() || selector.size() > tracker::Agents::kNameBytes ||
      std::ranges::any_of(selector, [](char c) { return c < ' ' || c > '~'; }))
    return fail(Code::kInvalidArgument, "an agent's name must be 1 to {} ASCII characters",
                tracker::Agents::kNameBytes);
  if (!is_pattern(selector)) return std::vector{selector};
  if (selector.ends_with('%')) return share_of(roster, selector);
  std::vector<std::string> names;
  for (const auto& [name, addresses] : roster)
    if (selector == "all" || ::fnmatch(selector.c_str(), name.c_str(), 0) == 0) names.push_back(name);
  return names;
}

}  // namespace

net::Task<std::string> Fleet::ask(std::string label, std::string target) {
  const auto address = addresses_(label);
  if (!address) co_return fail(Code::kUnavailable, "the address of node {} is unknown", label);
  KR_CO_TRY(auto response,
            co_await client_.send(admin::request_for(label, *address, std::move(target), std::chrono::seconds(3))));
  KR_CO_TRY(std::string body, co_await response.read_all(16 << 20));
  if (response.status != 200) co_return std::unexpected(http::error_from(response.status, body, label));
  co_return body;
}

net::Task<std::vector<Result<std::string>>> Fleet::ask_all(std::string target) {
  const auto ring = ring_.get();
  std::vector<net::Task<std::string>> requests;
  for (const ring::Member& member : ring->members()) requests.push_back(ask(member.label, target));
  co_return co_await net::parallel(std::move(requests), 32);
}

std::string Fleet::local_agents() const {
  NodeAgents own{.agents = {}, .just_started = system_clock().monotonic() - started_ < kHeartbeat};
  for (const auto& agent : agents_.list()) own.agents[agent.name].insert(agent.address);
  return encode(own);
}

net::Task<Fleet::Selection> Fleet::select(std::vector<std::string> selectors) {
  Selection selection;
  if (selectors.empty()) co_return selection;
  const auto patterns = static_cast<std::size_t>(std::ranges::count_if(selectors, is_pattern));
  if (patterns > kPatternsMax) co_return fail(Code::kInvalidArgument, "a job takes at most {} patterns", kPatternsMax);

  Roster roster;
  KR_CO_TRY(const auto responses, co_await ask_all(api::kPreheat.node_agents().target));
  for (const auto& response : responses) {
    auto node = decode<NodeAgents>(response.value_or(""));
    if (patterns > 0 && (!node || node->just_started))
      selection.warning = "a node was unreachable or had just started, so the selection may lack some of its agents";
    if (!node) continue;
    for (auto& [name, addresses] : node->agents) roster[name].merge(addresses);
  }
  for (const std::string& selector : selectors) {
    KR_CO_TRY(const auto names, names_for(roster, selector));
    if (names.empty()) co_return fail(Code::kNotFound, "no running agent matches {}", selector);
    for (const std::string& name : names) {
      const auto known = roster.find(name);
      if (known == roster.end() || known->second.size() == 1) {
        selection.agents.insert(name);
      } else {
        for (const std::string& address : known->second) selection.agents.insert(name + "@" + address);
      }
    }
  }
  if (selection.agents.size() > kTargetsMax)
    co_return fail(Code::kInvalidArgument, "a job takes at most {} agents", kTargetsMax);
  co_return selection;
}

std::string Fleet::local_progress(const std::string& id) const {
  NodeProgress own;
  {
    const std::scoped_lock lock(mutex_);
    const MonotonicTime now = system_clock().monotonic();
    if (const auto job = sightings_.find(id); job != sightings_.end())
      for (const auto& [target, seen] : job->second)
        own[target] = {static_cast<std::uint32_t>((now - seen.at) / std::chrono::milliseconds(1)), seen.progress};
  }
  return encode(own);
}

net::Task<> Fleet::collect(std::string id, Sightings& sightings) {
  const MonotonicTime now = system_clock().monotonic();
  KR_CO_TRY(const auto responses, co_await ask_all(api::kPreheat.node_progress({id}).target));
  for (const auto& response : responses) {
    if (!response) continue;  // its agents turn to another node
    KR_CO_TRY(const auto node, decode<NodeProgress>(*response));
    for (const auto& [target, entry] : node) {
      const MonotonicTime at = now - std::chrono::milliseconds(entry.first);
      if (!sightings.contains(target) || sightings[target].at < at) sightings[target] = {entry.second, at};
    }
  }
  co_return Result<>();
}

bool Fleet::has_work() const {
  return std::ranges::any_of(*jobs_.local(), [](const Job& job) { return job.agents && !job.agents->empty(); });
}

Work Fleet::exchange(Report report, const http::RequestHead& head) {
  Work work{.jobs = {}, .poll_seconds = static_cast<std::uint32_t>(1 + agents_.size() / kPollsPerSecond)};
  const std::string long_name = report.name + "@" + report.address;
  const Jobs::List jobs = jobs_.local();
  for (const Job& job : in_turns(*jobs)) {
    if (!job.agents) continue;
    const std::string& target = job.agents->contains(long_name) ? long_name : report.name;
    if (!job.agents->contains(target)) continue;
    Progress progress = std::move(report.jobs[job.id]);
    if (!head.permits || head.permits(http::Verb::kPull, job.repository)) {
      work.jobs.push_back(
          {job.id, job.repository, job.digest, job.platform, job.summary.on_nodes, job.include, job.unpack});
    } else {
      progress = {.finished = true, .error = "the agent has no pull permission on the repository"};
    }
    progress.error = progress.error.substr(0, kErrorBytesMax);
    const std::scoped_lock lock(mutex_);
    sightings_[job.id][target] = {std::move(progress), system_clock().monotonic()};
  }
  return work;
}

void Fleet::forget_ended_jobs() {
  const std::scoped_lock lock(mutex_);
  const Jobs::List jobs = jobs_.local();
  std::erase_if(sightings_, [&](const auto& entry) {
    return std::ranges::none_of(*jobs, [&](const Job& job) { return job.is_active() && job.id == entry.first; });
  });
}

}  // namespace kraken::preheat
