#include <cstdio>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iterator>
#include <thread>

#include <nlohmann/json.hpp>

#include "src/admin/problems.h"
#include "src/admin/status.h"
#include "src/base/printable.h"
#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"
#include "tools/diagnose/cluster_view.h"
#include "tools/rollout.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

constexpr std::size_t kShardsShown = 10;
constexpr std::size_t kAgentsShown = 20;

struct Words {
  std::string host;
  unsigned watch_seconds = 2;
  std::string exit_when;
  unsigned timeout_seconds = 0;
};

std::string disk_text(const json& node, const char* which) {
  const json disk = node.value("disk", json::object()).value(which, json::object());
  if (!disk.contains("total_bytes")) return disk.value("error", "");
  return fmt::format("{} / {}", disk.contains("used_bytes") ? human_bytes(disk["used_bytes"]) : "-", human_bytes(disk["free_bytes"]));
}

std::string roles_text(const json& node) {
  std::string out;
  for (const auto& role : node.value("roles", json::object()).items()) out += (out.empty() ? "" : ",") + role.key();
  return out;
}

/// The ring as the node that has heard of the latest one sees it, what a further one waits for, and the shards on the way.
void print_ring(const json& status) {
  json ring;
  std::string waits_for;
  for (const json& node : status["nodes"]) {
    if (!node.contains("ring")) continue;
    const json& one = node["ring"];
    if (ring.is_null() || one.value("epoch", 0) > ring.value("epoch", 0)) ring = one;
    if (!one.value("waits_for", "").empty()) waits_for = one["waits_for"];
    const std::string standing = one.value("standing", "");
    // Without a quorum, an empty node advises a replacement that cannot work.
    if (standing != "member" && status["summary"]["without_leader"].empty()) fmt::print("  {}: {}\n", node.value("label", ""), standing);
  }
  if (ring.is_null() || ring.value("epoch", 0) == 0) return;
  const auto active = std::ranges::count_if(ring["nodes"], [](const json& node) { return node.value("state", "") == "active"; });
  fmt::print("Ring:   epoch {}, {} nodes, {}\n", ring.value("epoch", 0), active,
             ring.value("settled", false) ? "settled" : fmt::format("{} of {} shards rebalanced", ring.value("satisfied", 0), ring.value("shards", 0)));
  if (!waits_for.empty()) fmt::print("  ring change pending: {}\n", waits_for);
  std::size_t moving = 0;
  for (const json& shard : status["shards"]) {
    if (!shard.contains("move")) continue;
    if (++moving > kShardsShown) continue;
    const json& move = shard["move"];
    fmt::print("  shard {}: {}{}{}, {} %{}\n", shard.value("shard", 0), move.value("phase", ""), move.value("to", "").empty() ? "" : ", to " + move.value("to", ""),
               move.value("from", "").empty() ? "" : ", from " + move.value("from", ""), move.value("percent", 0),
               move.value("behind", 0) > 0 ? fmt::format(", {} entries behind", move.value("behind", 0)) : "");
  }
  if (moving > kShardsShown) fmt::print("  and {} more shards\n", moving - kShardsShown);
}

std::string repair_text(const json& repair) {
  const auto led = repair.value("shards_led", 0u);
  const auto satisfied = repair.value("shards_satisfied", 0u);
  std::string waits;
  for (const json& label : repair.value("waits_for", json::array())) waits += (waits.empty() ? "" : ", ") + label.get<std::string>();
  if (led > 0 && satisfied == led) return fmt::format("all blobs are balanced for ring {}", repair.value("epoch", 0));
  std::string text = fmt::format("ring {}: {} of {} shards balanced, {} copies ({}) to make, {} to delete", repair.value("epoch", 0), satisfied, led,
                                 repair.value("copies_left", 0), human_bytes(repair.value("bytes_left", 0.0)), repair.value("let_go_left", 0));
  if (repair.value("bytes_per_second", 0.0) > 0) text += fmt::format(", {}/s", human_bytes(repair["bytes_per_second"].get<double>()));
  if (repair.contains("eta_s")) text += fmt::format(", about {} left", human_duration(repair["eta_s"].get<double>()));
  if (!waits.empty()) text += "; no response from " + waits;
  return text;
}

/// With the values that have been on their way for the longest, and why.
void print_remotes(const json& status) {
  for (const json& remote : status.value("remotes", json::array())) {
    const auto waiting = remote.value("waiting", std::size_t{0});
    fmt::print("Remote: {}: {}\n", remote.value("name", ""),
               waiting == 0 ? "has everything"
                            : fmt::format("{} changes pending, the oldest for {}", waiting, human_duration(remote.value("lag_s", 0.0))));
    for (const json& late : remote.value("oldest", json::array()))
      fmt::print("  {} {}: {}\n", human_duration(late.value("age_s", 0.0)), late.value("value", ""), printable(late.value("error", "in progress")));
  }
}

std::string state_text(const json& node) {
  if (node.value("leaves", false)) return "leaving";
  if (!node.value("ready", false)) return "waiting";
  return node.contains("takes_no_pushes") ? "no pushes" : "ready";
}

/// Nodes older than 0.3.0 do not report a commit.
std::string version_text(const json& node) {
  const std::string version = node.value("version", "-");
  return node.contains("commit") ? fmt::format("{} ({})", version, node.value("commit", "")) : version;
}

void print_nodes(const json& nodes) {
  std::vector<std::vector<std::string>> rows{{"NODE", "ADDRESS", "STATE", "UPTIME", "INCARNATION", "LEADS", "LAG", "METADATA / FREE", "BLOBS / FREE", "MEMORY", "AGENTS", "VERSION"}};
  for (const json& node : nodes) {
    if (!node.value("up", false)) {
      rows.push_back({node.value("label", ""), node.value("host", ""), "down", "-", "-", "-", "-", "-", "-", "-", "-", "-"});
      continue;
    }
    const json& shards = node["groups"];
    rows.push_back({node.value("label", ""), node.value("host", ""), state_text(node), human_duration(node.value("uptime_s", 0.0)),
                    node.value("incarnation", "").substr(0, 8), fmt::format("{} of {}", shards.value("led", 0), shards.value("total", 0)),
                    fmt::format("{}", shards.value("lag_entries", 0)), disk_text(node, "metadata"), disk_text(node, "blobs"),
                    human_bytes(node.value("resident_bytes", 0.0)), fmt::format("{}", node.value("agents_known", node.value("agents_seen", 0))),
                    version_text(node)});
  }
  fmt::print("{}\n", format_table(rows));
}

/// Those that wait for something first, since a fleet has more than a terminal.
void print_agents(const json& status) {
  const json all = status.value("agents", json::array());
  if (all.empty()) return;
  std::vector<json> agents;
  for (const bool with_problem : {true, false})
    std::ranges::copy_if(all, std::back_inserter(agents), [&](const json& agent) { return agent.contains("problem") == with_problem; });
  std::size_t known = 0;
  for (const json& node : status["nodes"]) known += node.value("agents_known", std::size_t{0});
  known = std::max(known, agents.size());
  std::vector<std::vector<std::string>> rows{{"AGENT", "ADDRESS", "STATE"}};
  for (std::size_t i = 0; i < std::min(agents.size(), kAgentsShown); ++i) {
    const json& agent = agents[i];
    rows.push_back({agent.value("name", ""), agent.value("address", ""), agent.value("problem", "ready")});
  }
  fmt::print("{}", format_table(rows));
  if (known > kAgentsShown) fmt::print("and {} more agents; -o json lists the first {}\n", known - kAgentsShown, admin::kAgentsListed);
  fmt::print("\n");
}

std::string backlog_text(const json& backlog) {
  return fmt::format("{} pending, the oldest for {}", backlog.value("waiting", 0), human_duration(backlog.value("oldest_seconds", 0.0)));
}

void print_backlogs(const json& status) {
  const json tasks = status.value("tasks", json::object());
  for (const auto& kind : tasks.items())
    if (kind.value().value("waiting", 0) > 0) fmt::print("Tasks:  {}: {}\n", kind.key(), backlog_text(kind.value()));
  for (const json& backend : status.value("backends", json::array()))
    fmt::print("Backend: {}: {}{}\n", backend.value("name", ""), backend.contains("why") ? "failing" : backend.value("written", false) ? "no failed writes" : "read-only",
               backend.value("waiting", 0) > 0 ? "; " + backlog_text(backend) : "");
}

void print_backup(const json& backup) {
  const auto field = [&](const char* key) { return backup.value(key, json()).is_string() ? backup.value(key, "") : "never"; };
  std::string text = fmt::format("last {}, verified {}", field("last_success_at"), field("last_verified_at"));
  if (backup["last_success_at"].is_null()) text = "none yet";
  if (backup["schedule"].is_null()) text += "; no backup.schedule";
  if (!backup["next_at"].is_null()) text += "; next " + field("next_at");
  if (const json& running = backup["running"]; !running.is_null())
    text += fmt::format("; {} is running `{}`", running.value("node", ""), running.value("operation", ""));
  fmt::print("Backup: {}\n", text);
}

void print_first_expiry(const json& nodes) {
  std::map<std::string, std::string> by_time;
  for (const json& node : nodes)
    for (const json& one : node.value("certificates", json::array()))
      by_time.emplace(one.value("not_after", ""), fmt::format("{} on {}", one.value("name", ""), node.value("label", "")));
  if (!by_time.empty()) fmt::print("TLS:    certificates are valid until {} ({})\n", by_time.begin()->first, by_time.begin()->second);
}

/// An older node has no "health".
std::string headline(const json& status) { return status.value("health", json::object()).value("text", status.value("words", "")); }

void print_table(const json& status) {
  if (status.contains("health")) fmt::print("{}\n\n", headline(status));
  print_nodes(status["nodes"]);
  print_agents(status);
  const json& shards = status["summary"];
  std::string leaders;
  for (const auto& leader : shards["leaders"].items()) leaders += fmt::format("{}{} {}", leaders.empty() ? "" : ", ", leader.key(), leader.value().dump());
  fmt::print("Shards: {}; leaders: {}\n", shards.value("total", 0), leaders.empty() ? "none" : leaders);
  print_ring(status);
  fmt::print("{}", rollout_text(nlohmann::json(status)));
  for (const json& node : status["nodes"]) {
    if (node.value("up", false)) {
      fmt::print("Roles:  {}\n", roles_text(node));
      break;
    }
  }
  fmt::print("Repair: {}\n", repair_text(status.value("repair", json::object())));
  print_remotes(status);
  print_backlogs(status);
  if (status.contains("backup")) print_backup(status["backup"]);
  print_first_expiry(status["nodes"]);
  for (const json& problem : status.contains("health") ? status["problems"] : admin::problems_of(status)) print_problem(problem);
  for (const std::string& risk : status.value("zone_risks", std::vector<std::string>())) fmt::print("Warning: {}\n", risk);
  if (status.contains("next")) fmt::print("Next:   {}\n", status["next"].value("words", ""));
  fmt::print("{}\n", status.value("words", ""));
}

bool has_reached(const json& status, const std::string& goal) {
  const json health = status.value("health", json::object());
  if (goal == "serving") return status["summary"]["without_leader"].empty() && health.value("state", "") != "unavailable";
  if (goal == "redundant") return health.value("tolerance", 0) > 0 && status["next"].value("replace", false);
  return goal == "ok" && status["problems"].empty();
}

/// Prints a line for each change.
int watch_status(const Words& words, Output output) {
  const auto print_change = [output](const char* event, const std::string& text) {
    const std::string time = to_rfc3339(system_clock().wall());
    fmt::print("{}\n", output == Output::kJson ? json{{"time", time}, {"event", event}, {"text", text}}.dump() : fmt::format("{} {:<8} {}", time, event, printable(text)));
    flush_output();
  };
  ClusterView cluster(words.host);
  const MonotonicTime end = words.timeout_seconds == 0 ? MonotonicTime::max() : system_clock().monotonic() + std::chrono::seconds(words.timeout_seconds);
  std::string last_headline;
  std::set<std::string> known;
  for (;;) {
    const auto status = cluster.status();
    if (!status && exit_code_of(status.error()) != kExitUnavailable && last_headline.empty()) return report(status.error());
    const std::string line = status ? headline(*status) : "Unreachable: " + status.error().detail;
    const std::string gist = line.substr(0, line.find(' ')) + line.substr(line.find(": ") + 1);  // without the start time
    if (std::exchange(last_headline, gist) != gist) print_change("health", line);
    if (status) {
      std::set<std::string> ended = std::exchange(known, {});
      for (const json& problem : status->at("problems")) {
        const std::string key = problem.value("code", "") + " " + problem.value("subject", "");
        if (known.insert(key).second && ended.erase(key) == 0) print_change("problem", problem_text(problem) + "; next: " + problem_next(problem));
      }
      for (const std::string& key : ended) print_change("resolved", key);
      if (has_reached(*status, words.exit_when)) return kExitOk;
    }
    const Duration left = end - system_clock().monotonic();
    if (left <= Duration::zero()) return words.exit_when.empty() && status && has_reached(*status, "serving") ? kExitOk : kExitUnavailable;
    std::this_thread::sleep_for(std::min<Duration>(left, std::chrono::seconds(words.watch_seconds)));
  }
}

int show(const Words& words, Output output) {
  Caller caller;
  const auto target = find_asked(caller, words.host);
  if (!target) return refused(target.error());
  const auto text = caller.get(target->host, target->port, "/status", std::chrono::seconds(15));
  if (!text) {
    if (text.error().code == Code::kDenied) return report(text.error());
    return report(text.error(), fmt::format("cannot reach a node at {}:{} (check that `kraken node` is running and binds that address)", target->host, target->port));
  }
  const json status = json::parse(*text, nullptr, false);
  if (!status.is_object() || !status.contains("nodes")) return report(Error{Code::kProtocol, "the server is not a kraken node; check the address and port in --host"});
  if (output == Output::kJson) {
    fmt::print("{}", *text);
  } else {
    print_table(status);
  }
  // Whoever scripts this wants to know without reading: a shard without a leader cannot be written.
  return status["summary"]["without_leader"].empty() ? kExitOk : kExitUnavailable;
}

}  // namespace

void add_status(CLI::App& app, Invocation& invocation) {
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(app, "status", "Show cluster health: nodes, leaders, lag, disks and agents");
  add_host_option(*command, words->host);
  add_output_option(*command, invocation);
  CLI::Option* watch = command->add_option("--watch", words->watch_seconds, "Check at this interval in seconds, and print each change")
                           ->expected(0, 1)->capture_default_str()->check(CLI::Range(1, 86400));
  command->add_option("--exit-when", words->exit_when, "Watch until there is no problem (ok), writes work (serving) or any node may be lost (redundant)")
      ->check(CLI::IsMember({"ok", "serving", "redundant"}));
  command->add_option("--timeout", words->timeout_seconds, "Stop watching after this many seconds");
  command->footer("Example:\n  kraken status\n  kraken status --host 10.0.0.1\n  kraken status -o json | jq '.nodes[].ready'\n"
                  "  kraken status --exit-when redundant --timeout 600\n\n"
                  "`kraken help CODE` explains a problem.\nExits with 4 if a shard has no leader, no node is reachable, or --exit-when times out.");
  command->callback([&invocation, words, watch] {
    const auto run = watch->count() > 0 || !words->exit_when.empty() ? watch_status : show;
    invocation.run = [&invocation, words, run] { return run(*words, invocation.output); };
  });
}

}  // namespace kraken::tools
