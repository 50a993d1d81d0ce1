#include "src/node/health/cluster_status.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "src/node/health/outlook.h"
#include "src/node/health/problems.h"
#include "src/node/health/savings.h"
#include "src/node/health/zone_risks.h"
#include "src/node/replication/waiting.h"

namespace kraken::health {
namespace {

/// A leader is believed when it says so itself; else what its followers say stands, since its node may be the one that
/// did not respond. A node without a replica only guesses.
void merge_view(ShardStatus& shard, const ShardView& view) {
  shard.shard = view.shard;
  if (shard.voters.empty()) shard.voters = view.voters;  // an empty node knows none
  if (!view.local) return;
  if (!view.leader.empty() && (view.term > shard.term || shard.leader.empty() || view.is_leader))
    shard.leader = view.leader;
  if (view.is_leader) {  // only it knows who moves, and who really votes
    shard.voters = view.voters;
    shard.learners = view.learners;
    shard.move = view.move;
    shard.lacks = view.lacks;
  }
  shard.term = std::max(shard.term, view.term);
  shard.commit = std::max(shard.commit, view.commit);
}

void merge_shards(ClusterStatus& status) {
  std::map<std::uint64_t, ShardStatus> shards;
  for (const NodeStatus& node : status.nodes)
    for (const ShardView& view : node.shards) merge_view(shards[view.shard], view);
  // A node that is cut off, or behind, does not know what has been committed meanwhile; the others do.
  for (NodeStatus& node : status.nodes) {
    for (const ShardView& view : std::exchange(node.shards, {})) {
      ShardStatus& shard = shards[view.shard];
      const std::uint64_t lag = view.local ? shard.commit - std::min(shard.commit, view.applied) : 0;
      shard.lag = std::max(shard.lag, lag);
      node.groups.lag_entries = std::max(node.groups.lag_entries, lag);
    }
  }
  status.summary.total = shards.size();
  for (auto& [number, shard] : shards) {
    if (shard.leader.empty()) {
      status.summary.without_leader.push_back(number);
    } else {
      ++status.summary.leaders[shard.leader];
    }
    status.shards.push_back(std::move(shard));
  }
}

void merge_agents(ClusterStatus& status) {
  std::vector<AgentStatus> records;
  for (NodeStatus& node : status.nodes) {
    AgentCounts listed;
    for (AgentStatus& agent : std::exchange(node.agents, {}).value_or(std::vector<AgentStatus>())) {
      agent.node = node.label;
      ++listed[std::string(state_of(agent))];
      records.push_back(std::move(agent));
    }
    if (!node.agent_states.empty()) listed = node.agent_states;  // they include the unlisted and the absent
    for (const auto& [state, count] : listed) status.agent_states[state] += count;
  }
  status.agents = settle(std::move(records));
  status.agents.resize(std::min(status.agents.size(), kAgentsListed));
}

/// The element of the sorted list that has the same key as `like`. It is inserted if there is none.
template <class T, class Key>
T& entry_like(std::vector<T>& sorted, const T& like, Key T::* key) {
  auto at = std::ranges::lower_bound(sorted, like.*key, {}, key);
  if (at == sorted.end() || (*at).*key != like.*key) at = sorted.emplace(at);
  (*at).*key = like.*key;
  return *at;
}

void add_up(Backlog& sum, const Backlog& one) {
  sum = {sum.waiting + one.waiting, std::max(sum.oldest_seconds, one.oldest_seconds)};
}

void add_up(RemoteStatus& sum, const RemoteStatus& one) {
  sum.waiting += one.waiting;
  sum.lag_s = std::max(sum.lag_s, one.lag_s);
  if (!one.why.empty()) sum.why = one.why;
  std::ranges::copy(one.oldest, std::back_inserter(sum.oldest));
  std::ranges::sort(sum.oldest, std::greater(), &LateValue::age_s);
  sum.oldest.resize(std::min(sum.oldest.size(), replication::kLateShown));
}

void add_up(ClusterStatus& status, const NodeStatus& node) {
  RepairStatus& repair = status.repair;
  repair.add(node.repair);
  for (const std::string& digest : node.repair.lost.value_or(Strings())) {
    Strings& lost = repair.lost ? *repair.lost : repair.lost.emplace();
    if (!std::ranges::contains(lost, digest)) lost.push_back(digest);
  }
  status.traffic.add(node.traffic);
  status.last_hour = status.last_hour + node.last_hour;
  for (const RemoteStatus& remote : node.remotes)
    add_up(entry_like(status.remotes, remote, &RemoteStatus::name), remote);
  if (node.leaves) return;
  for (const CutLink& link : node.links)
    if (CutLink& known = entry_like(status.links, link, &CutLink::between); known.way.empty()) known = link;
  for (const auto& [kind, backlog] : node.tasks) add_up(status.tasks[kind], backlog);
  for (const auto& [name, backend] : node.backend_states) {
    BackendStatus& sum = entry_like(status.backends, backend, &BackendStatus::name);
    add_up(sum, backend);
    if (sum.why.empty()) sum = {sum, name, backend.written, backend.up, backend.why};  // down if it fails on any node
  }
}

/// The nodes respond at different moments, so a sum could count one shard twice and miss another.
void count_repaired_shards(ClusterStatus& status) {
  const std::uint64_t epoch = std::max(status.repair.epoch, status.newest_ring().epoch);
  std::set<std::uint64_t> led, pending;
  for (const NodeStatus& node : status.nodes) {
    const RepairStatus& repair = node.repair;
    if (!repair.led || !repair.pending) continue;  // it is down
    led.insert(repair.led->begin(), repair.led->end());
    const auto& open = repair.epoch == epoch ? *repair.pending : *repair.led;
    pending.insert(open.begin(), open.end());
  }
  status.repair.shards_led = led.size();
  status.repair.shards_satisfied = led.size() - std::min(led.size(), pending.size());
}

}  // namespace

ClusterStatus cluster_status(std::vector<NodeStatus> nodes, std::size_t nodes_in_ring, std::size_t max_replica,
                             WallTime now) {
  ClusterStatus out{.nodes = std::move(nodes), .at = now};
  merge_shards(out);
  merge_agents(out);
  for (const NodeStatus& node : out.nodes) add_up(out, node);
  out.savings = savings_of(out);
  for (NodeStatus& node : out.nodes) node.state = state_of(node);
  for (BackendStatus& backend : out.backends) backend.state = state_of(backend);
  out.ring = out.newest_ring();
  count_repaired_shards(out);
  out.next = next_node(out, max_replica);
  out.words = promise(nodes_in_ring, max_replica, *out.next);
  std::map<std::string, std::string> zones;
  std::vector<Strings> voters;
  for (const NodeStatus& node : out.nodes) zones[node.label] = node.zone;
  for (const ShardStatus& shard : out.shards) voters.push_back(shard.voters);
  out.zone_risks = zone_risks(zones, voters, std::min(max_replica, nodes_in_ring));
  out.problems = problems_of(out);
  out.health = health_of(out);
  return out;
}

}  // namespace kraken::health
