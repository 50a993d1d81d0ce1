#include "src/node/preheat/fleet.h"

#include <algorithm>

#include "src/api/teams.h"

namespace kraken::preheat {
namespace {

constexpr std::size_t kPollsPerSecond = 200;  // that a node's agents send together

/// Agents also report to nodes that are leaving the ring.
template <class T>
net::Task<peers::Responses<T>> call_everybody(const peers::Nodes& nodes, api::Call<T> request, T own) {
  return nodes.call_all(std::move(request), peers::ready(std::move(own)), {.with_leaving = true});
}

}  // namespace

NodeAgents Fleet::local_agents() const {
  NodeAgents own{.just_started = uptime() < kHeartbeat};
  for (const health::FleetAgent& agent : health::settle(agents_.records()))
    if (agent.state != health::agent_state::kStopped)
      (agent.is_absent() ? own.missing : own.agents)[agent.name].insert(agent.address);
  return own;
}

net::Task<Roster> Fleet::list_agents() {
  KR_CO_TRY(auto responses, co_await call_everybody(nodes_, api::kPreheat.node_agents(), local_agents()));
  Roster roster;
  for (NodeAgents& node : responses.values) {
    if (node.just_started) roster.is_complete = false;
    for (auto& [name, addresses] : node.agents) roster.agents[name].merge(addresses);
    for (auto& [name, addresses] : node.missing) roster.missing[name].merge(addresses);
  }
  // A node that this one has never heard may have been running until this one started.
  for (const auto& [label, error] : responses.errors)
    if (std::min(silence_(label), uptime()) < kAgentsHaveMoved) roster.is_complete = false;
  co_return roster;
}

net::Task<Selection> Fleet::select(std::vector<std::string> selectors) {
  if (selectors.empty()) co_return Selection();
  KR_CO_TRY(const Roster roster, co_await list_agents());
  co_return select_agents(roster, selectors);
}

net::Task<bool> Fleet::complete_selection(Job job) {
  KR_CO_TRY(const Roster roster, co_await list_agents());
  if (!roster.is_complete) co_return false;
  Targets agents;
  for (const std::string& pattern : job.open_patterns) {
    KR_CO_TRY(Targets matching, targets_of(roster, pattern));
    agents.merge(matching);
  }
  job.missing = missing_among(roster, job.open_patterns);
  job.set_open_patterns({});
  KR_CO_CHECK(co_await jobs_.add_agents(std::move(job), std::move(agents)));
  co_return true;
}

NodeProgress Fleet::local_progress(const std::string& id) const {
  NodeProgress own;
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = system_clock().monotonic();
  if (const auto job = sightings_.find(id); job != sightings_.end())
    for (const auto& [target, last] : job->second)
      own.by_target[target] = {static_cast<std::uint32_t>((now - last.at) / std::chrono::milliseconds(1)),
                               last.progress};
  return own;
}

net::Task<> Fleet::collect(std::string id, Sightings& sightings) {
  const MonotonicTime now = system_clock().monotonic();
  auto request = api::kPreheat.node_progress({id});
  KR_CO_TRY(const auto responses, co_await call_everybody(nodes_, std::move(request), local_progress(id)));
  // The agents of a node that has failed turn to another one.
  for (const NodeProgress& node : responses.values) {
    for (const auto& [target, aged] : node.by_target) {
      const MonotonicTime at = now - std::chrono::milliseconds(aged.age_ms);
      if (!sightings.contains(target) || sightings[target].at < at) sightings[target] = {aged.progress, at};
    }
  }
  co_return Result<>();
}

bool Fleet::has_work() const {
  return std::ranges::any_of(*jobs_.local(), [](const Job& job) { return job.agents && !job.agents->empty(); });
}

Work Fleet::exchange(const std::vector<Job>& jobs, Report report,
                     const std::function<bool(const std::string& repository)>& may_pull) {
  Work work{.jobs = {}, .poll_seconds = static_cast<std::uint32_t>(1 + agents_.size() / kPollsPerSecond)};
  for (const Job& job : in_turns(jobs)) {
    if (!job.agents) continue;
    const auto target = job.target_for(report.name, report.address);
    if (!target && job.open_patterns.empty()) continue;
    // An agent that the job may yet get is told to wait. It then keeps polling, and needs no further heartbeat.
    const bool is_ready = target && job.summary.on_nodes;
    Progress progress = std::move(report.jobs[job.id]);
    if (may_pull(job.repository)) {
      work.jobs.push_back({job.id, job.repository, job.digest, job.platform, is_ready, job.include, job.unpack});
    } else {
      progress = {.finished = true, .error = "the agent has no pull permission on the repository"};
    }
    if (!target) continue;
    progress.error = progress.error.substr(0, kErrorBytesMax);
    const std::scoped_lock lock(mutex_);
    Sightings& own = sightings_[job.id];
    const bool has_just_finished = progress.finished && !own[*target].progress.finished;
    own[*target] = {std::move(progress), system_clock().monotonic()};
    if (has_just_finished && std::ranges::all_of(own, [](const auto& one) { return one.second.progress.finished; })) {
      finished_.insert(job.id);
      finished.notify();
    }
  }
  return work;
}

std::set<std::string> Fleet::take_finished() {
  const std::scoped_lock lock(mutex_);
  return std::exchange(finished_, {});
}

void Fleet::add_news(const std::string& id) {
  const std::scoped_lock lock(mutex_);
  news_.insert(id);
  jobs_.changed.notify();
}

bool Fleet::take_news(const std::string& id) {
  const std::scoped_lock lock(mutex_);
  return news_.erase(id) > 0;
}

void Fleet::forget_ended_jobs() {
  const std::scoped_lock lock(mutex_);
  const Jobs::List jobs = jobs_.local();
  const auto has_ended = [&](const std::string& id) {
    return std::ranges::none_of(*jobs, [&](const Job& job) { return job.is_active() && job.id == id; });
  };
  std::erase_if(sightings_, [&](const auto& entry) { return has_ended(entry.first); });
  std::erase_if(news_, has_ended);
}

}  // namespace kraken::preheat
