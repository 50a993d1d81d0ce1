// kraken status: the cluster's health, once or as it changes.

#include <algorithm>
#include <cmath>
#include <set>
#include <thread>

#include "src/base/json_fields.h"
#include "src/base/printable.h"
#include "tools/cluster/rollout.h"
#include "tools/command.h"
#include "tools/diagnose/agent_output.h"
#include "tools/diagnose/problem_output.h"
#include "tools/image_names.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kShardsShown = 10;
constexpr std::size_t kAgentsShown = 20;

struct StatusArguments {
  std::string host, exit_when;
  std::chrono::seconds watch{2}, timeout{0};
  bool is_watching = false, verbose = false;

  void declare(Options& options) {
    options.host(host);
    options.output();
    options.add("--verbose", verbose, "Also show the ring's epoch, incarnations, roles and replica counts");
    options.add("--watch", watch, "Check at this interval in seconds, and print each change")
        .range(1, 86400)
        .shows_default()
        .value_is_optional(is_watching);
    options.add("--exit-when", exit_when, arg::choice("STATE", "ok,serving,redundant"),
                "Watch until there is no problem (ok), writes work (serving) or any node may be lost (redundant)");
    options.add("--timeout", timeout, "Stop watching after this many seconds");
  }
};

struct StatusChange {
  std::string time{}, event{}, text{};
  void fields(this auto& s, auto each) { KR_REQUIRED(time, event, text) }
};

/// The parts of ClusterStatus::backup that the table shows.
struct RunningBackup {
  std::string node, operation;
  void fields(this auto& s, auto each) { KR_REQUIRED(node, operation) }
};
struct BackupSummary {
  std::optional<std::string> last_success_at, last_verified_at, schedule, next_at;
  std::optional<RunningBackup> running;
  void fields(this auto& s, auto each) { KR_REQUIRED(last_success_at, last_verified_at, schedule, next_at, running) }
};

std::string bytes_text(std::optional<std::uint64_t> bytes) {
  return bytes ? human_bytes(static_cast<double>(*bytes)) : "-";
}

std::string disk_text(const health::NodeStatus& node, const char* which) {
  if (!node.disk.contains(which)) return "-";
  const health::DiskStatus& disk = node.disk.at(which);
  return disk.free_bytes ? fmt::format("{} / {}", bytes_text(disk.used_bytes), bytes_text(disk.free_bytes))
                         : disk.error;
}

std::string roles_text(const health::NodeStatus& node) {
  std::string out;
  for (const auto& [role, port] : node.roles) out += (out.empty() ? "" : ",") + role;
  return out;
}

/// The ring as the node that has heard of the latest one sees it, what a further one waits for, and the shards on the
/// way.
void append_ring(std::string& out, const health::ClusterStatus& status, bool verbose) {
  const std::string waits_for = status.pending_ring_change();
  for (const health::NodeStatus& node : status.nodes) {
    // Without a quorum, an empty node advises a replacement that cannot work.
    if (node.up && node.ring.standing != "member" && status.summary.without_leader.empty())
      append_to(out, "  {}: {}\n", node.label, node.ring.standing);
  }
  const health::RingStatus ring = status.newest_ring();
  if (ring.epoch == 0) return;
  const auto active = std::ranges::count_if(ring.nodes, &health::RingMember::is_active);
  append_to(out, "Ring:   {}{} {}, {}\n", verbose ? fmt::format("epoch {}, ", ring.epoch) : "", active,
            active == 1 ? "node" : "nodes",
            ring.settled ? "settled" : fmt::format("{} of {} shards rebalanced", ring.satisfied, ring.shards));
  if (!waits_for.empty()) append_to(out, "  ring change pending: {}\n", waits_for);
  std::size_t moving = 0;
  for (const health::ShardStatus& shard : status.shards) {
    if (!shard.move) continue;
    if (++moving > kShardsShown) continue;
    const health::ShardMove& move = *shard.move;
    append_to(out, "  shard {}: {}{}{}, {} %{}\n", shard.shard, move.phase, move.to.empty() ? "" : ", to " + move.to,
              move.from.empty() ? "" : ", from " + move.from, move.percent,
              move.behind > 0 ? fmt::format(", {} entries behind", move.behind) : "");
  }
  if (moving > kShardsShown) append_to(out, "  and {} more shards\n", moving - kShardsShown);
}

std::string repair_text(const health::ClusterStatus& status) {
  const health::RepairStatus& repair = status.repair;
  const auto all = status.shards_to_repair();
  const auto satisfied = repair.shards_satisfied;
  if (all > 0 && satisfied == all) return "all blobs are balanced";
  std::string text = fmt::format("{} of {} shards balanced, {} copies ({}) to make, {} to delete", satisfied, all,
                                 repair.copies_left, bytes_text(repair.bytes_left), repair.let_go_left);
  if (repair.bytes_per_second > 0) text += fmt::format(", {}/s", human_bytes(repair.bytes_per_second));
  if (repair.eta_s) text += fmt::format(", about {} left", human_duration(*repair.eta_s));
  if (!repair.waits_for.empty()) text += fmt::format("; no response from {}", fmt::join(repair.waits_for, ", "));
  return text;
}

/// With the values that have been on their way for the longest, and why.
void append_remotes(std::string& out, const health::ClusterStatus& status) {
  for (const health::RemoteStatus& remote : status.remotes) {
    const auto waiting = remote.waiting;
    append_to(out, "Remote: {}: {}\n", remote.name,
              waiting == 0
                  ? "has everything"
                  : fmt::format("{} changes pending, the oldest for {}", waiting, human_duration(remote.lag_s)));
    for (const health::LateValue& late : remote.oldest)
      append_to(out, "  {} {}: {}\n", human_duration(late.age_s), late.value,
                printable(late.error.empty() ? "in progress" : late.error));
  }
}

void append_nodes(std::string& out, const std::vector<health::NodeStatus>& nodes) {
  Rows rows{{"NODE", "ADDRESS", "STATE", "UPTIME", "LEADS", "LAG", "METADATA / FREE", "BLOBS / FREE", "MEMORY",
             "AGENTS", "VERSION"}};
  for (const health::NodeStatus& node : nodes) {
    if (!node.up) {
      rows.push_back({node.label, node.host, state_of(node), "-", "-", "-", "-", "-", "-", "-", "-"});
      continue;
    }
    const auto& shards = node.groups;
    rows.push_back({node.label, node.host, state_of(node), human_duration(node.uptime_s),
                    fmt::format("{} of {}", shards.led, shards.total), fmt::format("{}", shards.lag_entries),
                    disk_text(node, "metadata"), disk_text(node, "blobs"), bytes_text(node.resident_bytes),
                    fmt::format("{}", node.agents_known), fmt::format("{} ({})", node.version, node.commit)});
  }
  append_to(out, "{}\n", format_table(rows));
}

std::string agent_state_text(const health::AgentStatus& agent) {
  const std::string_view state = health::state_of(agent);
  if (state == health::agent_state::kUnknown) return "unknown: last report " + human_duration(agent.heard_s) + " ago";
  return state == health::agent_state::kProblem ? quote_node(agent.problem) : std::string(state);
}

/// Those that wait for something first, since a fleet has more than a terminal.
void append_agents(std::string& out, const health::ClusterStatus& status) {
  Rows rows{{"AGENT", "ADDRESS", "STATE"}};
  for (const bool is_ready : {false, true})
    for (const health::AgentStatus& agent : status.agents)
      if ((health::state_of(agent) == health::agent_state::kReady) == is_ready && rows.size() <= kAgentsShown)
        rows.push_back({agent.name, agent.address, agent_state_text(agent)});
  if (!status.agents.empty()) append_to(out, "{}\n", format_table(rows));
  if (!status.agent_states.empty())
    append_to(out, "Agents: {}; `kraken agents` lists them\n", states_text(status.agent_states));
}

void append_last_hour(std::string& out, const health::ClusterStatus& status) {
  const PullTotals& hour = status.last_hour;
  const std::string requests =
      fmt::format("agents served {} requests, failed {} and passed on {}", hour.served, hour.failed, hour.passed_on);
  if (!status.savings) return append_to(out, "Last hour: {}\n", requests);
  const health::Savings& savings = *status.savings;
  const auto share = [&](std::uint64_t bytes) {
    return std::lround(100 * static_cast<double>(bytes) / static_cast<double>(savings.received_bytes));
  };
  append_to(out, "Last hour: hosts received {}", bytes_text(savings.received_bytes));
  if (savings.received_bytes > 0)
    append_to(out, ": {}% from their caches, {}% from peers, {}% from nodes, {}% from upstreams",
              share(savings.cache_bytes), share(savings.peer_bytes), share(savings.node_bytes),
              share(savings.upstream_bytes));
  if (savings.spared_bytes)
    append_to(out, "\n  upstreams sent {} and were spared up to {}", bytes_text(hour.upstream_bytes),
              bytes_text(savings.spared_bytes));
  append_to(out, "\n  {}\n", requests);
  if (!savings.partial.empty()) append_to(out, "  these figures are {}\n", savings.partial);
}

std::string backlog_text(const health::Backlog& backlog) {
  return fmt::format("{} pending, the oldest for {}", backlog.waiting, human_duration(backlog.oldest_seconds));
}

void append_backlogs(std::string& out, const health::ClusterStatus& status) {
  for (const auto& [kind, backlog] : status.tasks)
    if (backlog.waiting > 0) append_to(out, "Tasks:  {}: {}\n", kind, backlog_text(backlog));
  for (const health::BackendStatus& backend : status.backends)
    append_to(out, "Backend: {}: {}{}\n", pod_name(backend.name), state_of(backend),
              backend.waiting > 0 ? "; " + backlog_text(backend) : "");
}

void append_backup(std::string& out, const Result<BackupSummary>& backup) {
  if (!backup) return append_to(out, "Backup: unknown ({})\n", backup.error().detail);
  std::string text = backup->last_success_at ? fmt::format("last {}, verified {}", *backup->last_success_at,
                                                           backup->last_verified_at.value_or("never"))
                                             : "none yet";
  if (!backup->schedule) text += "; no backup.schedule";
  if (backup->next_at) text += "; next " + *backup->next_at;
  if (backup->running) text += fmt::format("; {} is running `{}`", backup->running->node, backup->running->operation);
  append_to(out, "Backup: {}\n", text);
}

void append_first_expiry(std::string& out, const std::vector<health::NodeStatus>& nodes) {
  std::map<std::string, std::string> by_time;
  for (const health::NodeStatus& node : nodes)
    for (const health::CertificateExpiry& one : node.certificates)
      by_time.emplace(one.not_after, fmt::format("{} on {}", one.name, node.label));
  if (!by_time.empty())
    append_to(out, "TLS:    certificates are valid until {} ({})\n", by_time.begin()->first, by_time.begin()->second);
}

/// What only support and membership changes need.
void append_details(std::string& out, const health::ClusterStatus& status) {
  for (const health::NodeStatus& node : status.nodes)
    if (node.up)
      append_to(out, "Node:   {}: incarnation {}, roles {}\n", node.label, node.incarnation, roles_text(node));
  append_to(out, "{}\n", status.words);
}

/// The nodes that a new or wiped node waits for. Empty once a reachable node has been a member of a cluster.
std::vector<const health::NodeStatus*> awaited_nodes(const health::ClusterStatus& status) {
  std::vector<const health::NodeStatus*> awaited;
  if (status.newest_ring().epoch != 0) return awaited;
  for (const health::NodeStatus& node : status.nodes)
    if (!node.up) awaited.push_back(&node);
  return awaited;
}

/// In place of the problems, which all follow from this.
void append_awaited(std::string& out, const std::vector<const health::NodeStatus*>& awaited) {
  append_to(out, "Unavailable: no reachable node has joined the cluster yet; start these nodes, or open their ports\n");
  for (const health::NodeStatus* node : awaited) append_to(out, "  {}: {}\n", node->label, printable(node->error));
}

void append_table(std::string& out, const health::ClusterStatus& status, bool verbose) {
  if (const auto awaited = awaited_nodes(status); !awaited.empty() && !verbose) return append_awaited(out, awaited);
  append_to(out, "{}\n", status.health.text);
  if (std::ranges::any_of(status.nodes, &health::NodeStatus::open))
    append_to(out, "Open: anyone who reaches the nodes can read, write and administer without a login (access.open)\n");
  out += problem_lines(status.problems);
  append_last_hour(out, status);
  out += "\n";
  append_nodes(out, status.nodes);
  append_agents(out, status);
  std::map<std::string, std::uint64_t> checks;
  for (const health::NodeStatus& node : status.nodes)
    for (const auto& [result, count] : node.pull_secrets) checks[result] += count;
  if (!checks.empty())
    append_to(out, "Requests for private images: {} approved, {} denied, {} without a pull secret\n",
              checks["approved"], checks["denied"], checks["missing"]);
  std::set<std::string> notes;
  for (const health::NodeStatus& node : status.nodes) notes.insert(node.notes.begin(), node.notes.end());
  for (const std::string& note : notes) append_to(out, "Note: {}\n", printable(note));
  const auto& shards = status.summary;
  std::string leaders;
  for (const auto& leader : shards.leaders)
    leaders += fmt::format("{}{} {}", leaders.empty() ? "" : ", ", leader.first, leader.second);
  append_to(out, "Shards: {}; leaders: {}\n", shards.total, leaders.empty() ? "none" : leaders);
  append_ring(out, status, verbose);
  append_to(out, "{}", rollout_text(status.rollout));
  append_to(out, "Repair: {}\n", repair_text(status));
  append_remotes(out, status);
  append_backlogs(out, status);
  if (status.backup) append_backup(out, parse_message<BackupSummary>(status.backup->text));
  append_first_expiry(out, status.nodes);
  for (const std::string& risk : status.zone_risks) append_to(out, "Warning: {}\n", risk);
  if (status.next) append_to(out, "Next:   {}\n", status.next->words);
  if (verbose) append_details(out, status);
}

bool fails_clients(const health::ClusterStatus& status) {
  return status.has_problem(ProblemCode::kNoLeader) || status.has_problem(ProblemCode::kPullsFailing) ||
         status.has_problem(ProblemCode::kPushesFailing);
}

bool has_reached(const health::ClusterStatus& status, const std::string& goal) {
  if (goal == "serving")
    return !status.has_problem(ProblemCode::kNoLeader) && !status.has_problem(ProblemCode::kNoPushes) &&
           !status.has_problem(ProblemCode::kPushesFailing);
  if (goal == "redundant") return status.health.tolerance > 0 && status.next && status.next->replace;
  return goal == "ok" && status.problems.empty();
}

/// Prints a line for each change.
Outcome watch_status(const StatusArguments& arguments, Printer& out) {
  const auto emit_change = [&out](const char* event, const std::string& text) {
    const StatusChange change{to_rfc3339(system_clock().wall()), event, text};
    out.emit({fmt::format("{} {:<8} {}\n", change.time, event, printable(text)), message_text(change)});
    flush_output();
  };
  StatusSession cluster(arguments.host);
  const MonotonicTime end =
      arguments.timeout.count() == 0 ? MonotonicTime::max() : system_clock().monotonic() + arguments.timeout;
  std::string last_headline;
  std::set<std::string> known;
  for (;;) {
    const auto status = cluster.status();
    if (!status && exit_code_of(status.error()) != kExitUnavailable && last_headline.empty())
      return failure(status.error());
    const std::string line = status ? status->health.text : "Unreachable: " + status.error().detail;
    const std::string gist =
        line.substr(0, line.find(' ')) + line.substr(line.find(": ") + 1);  // without the start time
    if (std::exchange(last_headline, gist) != gist) emit_change("health", line);
    if (status) {
      std::set<std::string> ended = std::exchange(known, {});
      for (const health::Problem& problem : status->problems) {
        const std::string key = problem.code + " " + problem.subject;
        if (known.insert(key).second && ended.erase(key) == 0)
          emit_change("problem", problem_text(problem) + "; next: " + problem_next(problem));
      }
      for (const std::string& key : ended) emit_change("resolved", key);
      if (has_reached(*status, arguments.exit_when)) return kExitOk;
    }
    const Duration left = end - system_clock().monotonic();
    if (left <= Duration::zero())
      return arguments.exit_when.empty() && status && has_reached(*status, "serving") && !fails_clients(*status)
                 ? kExitOk
                 : kExitUnavailable;
    std::this_thread::sleep_for(std::min<Duration>(left, arguments.watch));
  }
}

Outcome show_status(const StatusArguments& arguments, Printer& out) {
  if (arguments.is_watching || !arguments.exit_when.empty()) return watch_status(arguments, out);
  StatusSession cluster(arguments.host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  const auto status = cluster.status();
  if (!status) {
    if (exit_code_of(status.error()) != kExitUnavailable || status.error().detail.contains(": HTTP 503: "))
      return failure(status.error());
    return failure(
        status.error(),
        fmt::format("cannot reach a node at {}:{} (check that `kraken node` is running and binds that address)",
                    cluster.node.host, cluster.node.port));
  }
  std::string text;
  append_table(text, *status, arguments.verbose);
  return {Value{text, cluster.status_text()}, fails_clients(*status) ? kExitUnavailable : kExitOk};
}

}  // namespace

Commands status_commands() {
  return {command<show_status, StatusArguments>("status", "Show cluster health: nodes, leaders, lag, disks and agents",
                                                "Example:\n  kraken status\n  kraken status --host 10.0.0.1\n"
                                                "  kraken status -o json | jq '.nodes[].ready'\n"
                                                "  kraken status --exit-when redundant --timeout 600\n\n"
                                                "`kraken help CODE` explains a problem.\n"
                                                "Exits with 4 if a shard has no leader, pulls or pushes keep failing, "
                                                "no node is reachable, or --exit-when times out.")};
}

}  // namespace kraken::tools
