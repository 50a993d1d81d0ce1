#include "src/node/preheat/wakeups.h"

#include <algorithm>

#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/net/each.h"

namespace kraken::preheat {
namespace {

constexpr std::size_t kWakeupsAtOnce = 128;
constexpr Duration kWakeupTimeout = std::chrono::seconds(1);
constexpr Duration kNewsPause = std::chrono::milliseconds(50);  // A large fleet finishes one agent at a time.

/// One that fails must not hold up the others.
template <class T>
net::Task<> try_briefly(net::Task<T> call) {
  std::ignore = co_await net::with_deadline(kWakeupTimeout, std::move(call));
  co_return Result<>();
}

}  // namespace

Wakeups::Wakeups(Jobs& jobs, Fleet& fleet, const Deps& deps)
    : jobs_(jobs), fleet_(fleet), deps_(deps), scope_(deps.workers, deps.runner.executor()) {
  scope_.add({.name = "preheat.wake", .step = [this] { return wake_agents(); }, .woken_by = &jobs_.changed});
  scope_.add({.name = "preheat.tell", .step = [this] { return tell_coordinator(); }, .woken_by = &fleet_.finished});
}

net::Task<> Wakeups::wake_agents() {
  const Jobs::List jobs = jobs_.local();
  auto before = std::exchange(woken_, {});
  std::vector<const Job*> ready;
  for (const Job& job : *jobs) {
    if (!job.agents || !job.summary.on_nodes) continue;
    woken_[job.id] = job.agents->size();
    if (before[job.id] != job.agents->size()) ready.push_back(&job);
  }
  if (ready.empty()) co_return Result<>();
  auto agents = deps_.agents.list();
  std::erase_if(agents, [&](const tracker::Agents::Running& one) {
    return std::ranges::none_of(
        ready, [&](const Job* job) { return job->target_for(one.agent.name, one.agent.address).has_value(); });
  });
  co_return co_await net::for_each_index(agents.size(), kWakeupsAtOnce, [&](std::size_t i) {
    return try_briefly(
        deps_.agent_calls.call({agents[i].agent.address, agents[i].agent.port}, api::kAgentApi.heartbeat()));
  });
}

net::Task<> Wakeups::tell_coordinator() {
  std::vector<std::pair<std::string, std::string>> calls;  // of a node, about a job
  for (const std::string& id : fleet_.take_finished()) {
    fleet_.add_news(id);
    if (deps_.leads()) continue;
    for (const peers::Member& member : deps_.nodes.members())
      if (member.label != deps_.nodes.self() && deps_.is_up(member.label)) calls.emplace_back(member.label, id);
  }
  KR_CO_CHECK(co_await net::for_each_index(calls.size(), kWakeupsAtOnce, [&](std::size_t i) {
    return try_briefly(deps_.nodes.call(calls[i].first, api::kPreheat.node_news({calls[i].second})));
  }));
  co_return co_await net::sleep_for(kNewsPause);
}

}  // namespace kraken::preheat
