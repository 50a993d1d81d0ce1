#include "tools/deploy/plan.h"

#include <algorithm>
#include <set>

namespace kraken::tools::deploy {
namespace {

using HostGoals = std::vector<const HostGoal*>;

bool needs_package(const Goal& goal, const Facts& facts) {
  return facts.get("package") != goal.package || facts.get("version") != goal.version;
}

bool needs_restart(const Goal& goal, const HostGoal& host, const Facts& facts) {
  return needs_package(goal, facts) || facts.get("started") != host.started;
}

Step make_step(const Goal& goal, const FactsByHost& facts, const std::string& action, const HostGoals& hosts) {
  Step step{.action = action, .hosts = {}, .description = {}};
  std::vector<std::string> labels;
  std::set<std::string> versions;
  for (const HostGoal* host : hosts) {
    const Facts& known = facts.at(host->host);
    step.hosts.push_back(host->host);
    labels.push_back(host->label);
    if (needs_package(goal, known)) versions.insert(known.get("version").empty() ? "none" : known.get("version"));
  }
  step.sends_package = !versions.empty() && (action == "install" || action == "restart");
  std::string what = action == "reload" ? "update files and reload" : action;
  if (step.sends_package) what = fmt::format("install {} (has {})", goal.version, fmt::join(versions, ", "));
  step.description = fmt::format("{}: {}", fmt::join(labels, ", "), what);
  return step;
}

std::uint64_t ring_epoch(const Facts& facts) { return facts.self().ring.epoch; }

class NodePlanner {
 public:
  NodePlanner(const Goal& goal, const FactsByHost& facts) : goal_(goal), facts_(facts) {
    const auto rank = [](const Facts& one) { return std::pair(ring_epoch(one), one.self().ready); };
    for (const HostGoal& node : goal.nodes)
      if (ring_epoch(of(node)) > 0 && (witness_ == nullptr || rank(of(node)) > rank(of(*witness_)))) witness_ = &node;
    if (witness_ == nullptr) return;
    for (const auto& row : of(*witness_).self().ring.nodes)
      if (row.is_active()) ring_[row.label] = row;
    for (const HostGoal& node : goal.nodes)
      if (is_replacement(node)) replacements_.push_back(&node);
  }

  Result<Plan> run() {
    std::vector<std::string> errors = conflicts();
    for (const HostGoal& node : goal_.nodes)
      std::ranges::move(obstacles(goal_, node, of(node), true), std::back_inserter(errors));
    if (std::string order = order_to_stop(); !order.empty()) errors.push_back(std::move(order));
    if (!errors.empty() && are_only_unreachable(errors.size())) return Plan{{}, {}, errors};
    if (!errors.empty()) return fail(Code::kConflict, "{}", fmt::join(errors, "\n"));

    HostGoals install, start, reload, restart;
    for (const HostGoal& node : goal_.nodes) {
      const Facts& facts = of(node);
      const bool has_old_files = facts.get("files") != node.files;
      const bool is_stale = needs_restart(goal_, node, facts);
      const bool is_outside_ring = facts.self().up && ring_epoch(facts) == 0;
      if (!facts.is_running() || (is_outside_ring && (is_stale || has_old_files))) {
        if (needs_package(goal_, facts)) install.push_back(&node);
        start.push_back(&node);
        continue;
      }
      // A restart brings the files along, but must wait until a replacement has been found at its new address.
      if (has_old_files && (!is_stale || !replacements_.empty())) reload.push_back(&node);
      if (is_stale) restart.push_back(&node);
    }
    std::ranges::sort(restart, {}, [this](const HostGoal* node) { return std::pair(is_ready(*node), node); });

    // A new cluster forms, and stored data is upgraded, only once all nodes run. Starting a node endangers no quorum.
    if (!install.empty()) add("install", install);
    if (!start.empty()) add("start", start);
    for (const HostGoal* node : reload) add("reload", {node});
    for (const HostGoal* node : replacements_) {
      Step& step = add("admit:" + node->label, {witness_},
                       has_connected(*node) ? "" : node->label + " has not reached the cluster");
      step.description = fmt::format("{}: replace the lost node with {}", node->label, node->host);
    }
    for (const HostGoal* node : restart) add("restart", {node}, blocks_restart(*node));
    if (plan_.steps.empty()) plan_.waits_for = unfinished();
    return plan_;
  }

 private:
  const Facts& of(const HostGoal& node) const { return facts_.at(node.host); }
  bool is_ready(const HostGoal& node) const { return of(node).self().ready; }

  /// Empty unless nodes run that cannot be replaced one at a time.
  std::string order_to_stop() const {
    std::vector<std::string> labels;
    for (const HostGoal& node : goal_.nodes)
      if (const std::string release = of(node).running_release(); !release.empty() && !is_supported_release(release))
        labels.push_back(node.label);
    if (labels.empty()) return "";
    std::string text = fmt::format(
        "a release before 0.7.0 runs on {}, and cannot share a cluster with this one. Nothing was changed. Read "
        "docs/operations/upgrade.md, stop all nodes, and deploy again:",
        fmt::join(labels, ", "));
    for (const auto& [label, host] : goal_.members)
      text += fmt::format("\n  {} {} {}systemctl stop kraken-node", goal_.ssh, host,
                          goal_.ssh.ends_with(" -l root") ? "" : "sudo ");
    return text;
  }

  /// Whether that many members, a minority, cannot be reached, and the others need no step. Agents can then go ahead.
  bool are_only_unreachable(std::size_t count) const {
    std::size_t unreachable = 0;
    for (const HostGoal& node : goal_.nodes) {
      if (!of(node).get("error").empty() && ring_.contains(node.label)) {
        ++unreachable;
      } else if (!is_ready(node) || needs_restart(goal_, node, of(node)) || of(node).get("files") != node.files) {
        return false;
      }
    }
    return unreachable == count && 2 * count < goal_.nodes.size();
  }

  /// Whether the ring has the label with other data than this host's.
  bool is_replacement(const HostGoal& node) const {
    if (!ring_.contains(node.label)) return false;
    const Facts& facts = of(node);
    if (!facts.self().up) return facts.get("error").empty() && facts.get("config").empty();
    return ring_epoch(facts) == 0 && facts.self().incarnation != ring_.at(node.label).incarnation;
  }

  /// Whether the witness has seen the replacement.
  bool has_connected(const HostGoal& node) const {
    const auto& claimed = of(*witness_).self().ring.claimed;
    return claimed && std::ranges::contains(*claimed, node.label);
  }

  Step& add(const std::string& action, const HostGoals& hosts, const std::string& waits_for = "") {
    if (plan_.steps.empty()) plan_.waits_for = waits_for;
    return plan_.steps.emplace_back(make_step(goal_, facts_, action, hosts));
  }

  /// Goals that contradict the running cluster.
  std::vector<std::string> conflicts() const {
    std::vector<std::string> found;
    if (witness_ == nullptr) return found;
    const auto& status = of(*witness_).status();
    for (const HostGoal& node : goal_.nodes) {
      const auto& self = of(node).self();
      if (ring_epoch(of(node)) == 0) continue;
      if (self.ring.cluster != of(*witness_).self().ring.cluster)
        found.push_back(fmt::format("{} and {} belong to different clusters", node.host, witness_->host));
      if (self.label != node.label)
        found.push_back(fmt::format("{} runs as {}, not {}; a node must keep its number in CLUSTER_NODE_n", node.host,
                                    self.label, node.label));
    }
    for (const HostGoal* node : replacements_)
      for (const auto& row : status.nodes)
        if (row.label == node->label && row.incarnation == ring_.at(node->label).incarnation)
          found.push_back(fmt::format("{} is still running at {}; stop it before replacing it with {}", node->label,
                                      row.host, node->host));
    const auto removed =
        std::ranges::count_if(ring_, [this](const auto& row) { return !goal_.members.contains(row.first); });
    if (const auto lost = removed + std::ssize(replacements_); lost > 1)
      found.push_back(fmt::format(
          "{} nodes would be removed or replaced at once; change one at a time, or see docs/operations/quorum-loss.md",
          lost));
    if (status.rollout && !supports_cluster_version(goal_.version, status.rollout->version))
      found.push_back(fmt::format("{} does not support cluster version {}, so the cluster cannot go back to it",
                                  goal_.version, status.rollout->version));
    return found;
  }

  std::string unready(const HostGoal* except = nullptr) const {
    for (const HostGoal& node : goal_.nodes) {
      const bool is_joining = except != nullptr && witness_ != nullptr && !ring_.contains(node.label);
      if (&node != except && !is_joining && !is_ready(node))
        return fmt::format("{}: {}", node.label,
                           of(node).self().up ? of(node).self().not_ready : "it does not respond to `kraken status`");
    }
    return "";
  }

  std::string unsettled() const {
    return of(*witness_).self().ring.settled ? "" : "shards and blobs are moving to the new ring";
  }

  std::string blocks_restart(const HostGoal& node) const {
    if (std::string why = unready(&node); !why.empty()) return why;
    if (!is_ready(node) && goal_.nodes.size() == goal_.members.size()) return "";  // the restart may be its cure
    if (witness_ == nullptr) return unready();
    const auto& next = of(*witness_).status().next;
    return !next ? "`kraken status` allows no restart" : next->restart ? unsettled() : next->words;
  }

  std::string unfinished() const {
    if (witness_ == nullptr) return unready();
    std::map<std::string, std::string> members;
    for (const auto& [label, row] : ring_) members[label] = row.host;
    if (members != goal_.members) {
      for (const auto& node : of(*witness_).status().nodes)
        if (std::string why = node.ring.waits_for; !why.empty()) return why;
      return "the cluster has not adopted the new hashstate";
    }
    const std::string why = unsettled();
    return why.empty() ? unready() : why;
  }

  const Goal& goal_;
  const FactsByHost& facts_;
  const HostGoal* witness_ = nullptr;               // the node with the newest ring; null if none reports one
  std::map<std::string, health::RingMember> ring_;  // its active members
  HostGoals replacements_;
  Plan plan_;
};

}  // namespace

Result<Plan> plan_nodes(const Goal& goal, const FactsByHost& facts) { return NodePlanner(goal, facts).run(); }

Result<Plan> plan_agents(const Goal& goal, const FactsByHost& facts) {
  constexpr std::size_t kBatchMax = 10;
  Plan plan;
  HostGoals stopped, reload, restart;
  std::size_t failures = 0;
  for (const HostGoal& agent : goal.agents) {
    const Facts& known = facts.at(agent.host);
    if (!known.get("failed").empty()) {
      ++failures;
      plan.left_out.push_back(fmt::format("{}: {}", agent.host, known.get("failed")));
    } else if (auto found = obstacles(goal, agent, known, false); !found.empty()) {
      std::ranges::move(found, std::back_inserter(plan.left_out));
    } else if (!known.is_running()) {
      stopped.push_back(&agent);
    } else if (needs_restart(goal, agent, known)) {
      restart.push_back(&agent);
    } else if (known.get("files") != agent.files) {
      reload.push_back(&agent);
    }
  }
  const auto add = [&](const char* action, const HostGoals& hosts, std::size_t batch) {
    for (std::size_t i = 0; i < hosts.size(); i += batch)
      plan.steps.push_back(make_step(goal, facts, action,
                                     HostGoals(hosts.data() + i, hosts.data() + std::min(i + batch, hosts.size()))));
  };
  add("restart", stopped, kBatchMax);
  add("restart", restart, std::max<std::size_t>(goal.agents.size() / 10, 1));
  add("reload", reload, kBatchMax);
  if (!plan.steps.empty() && failures * 50 >= goal.agents.size())
    return fail(Code::kConflict, "stopped because {} of {} agents failed\n{}", failures, goal.agents.size(),
                fmt::join(plan.left_out, "\n"));
  return plan;
}

}  // namespace kraken::tools::deploy
