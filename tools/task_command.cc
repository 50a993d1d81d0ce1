// kraken task ls: what the cluster has still to do, and what it waits for.

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "tools/asked.h"
#include "tools/caller.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

using nlohmann::json;

struct Words {
  std::string host;
  std::uint32_t limit = 50;
};

/// Backend -> why it takes nothing, as its nodes say.
std::map<std::string, std::string> failing_backends(const json& status) {
  std::map<std::string, std::string> why;
  for (const json& node : status.value("nodes", json::array()))
    for (const json& backend : node.value("backends", json::array()))
      why.emplace(backend.value("name", ""), backend.value("why", ""));
  return why;
}

std::string subject_of(const json& task) {
  std::string text = task.value("repository", "");
  if (task.contains("tag")) return text + ":" + task.value("tag", "");
  const std::string digest = task.value("digest", "");
  return text.empty() ? digest : text + "@" + digest;
}

int list(const Words& words, Output output) {
  Caller caller;
  const auto target = find_asked(caller, words.host);
  if (!target) return refused(target.error());
  const auto text =
      caller.get(target->host, target->port, fmt::format("/tasks?limit={}", words.limit), std::chrono::seconds(30));
  if (!text) return report(text.error(), "task ls");
  json found = json::parse(*text, nullptr, false);
  if (!found.is_object() || !found.contains("tasks"))
    return report(Error{Code::kProtocol, "the server is not a kraken node; check the address and port in --host"});
  const auto status = caller.get(target->host, target->port, "/status", std::chrono::seconds(15));
  const auto failing = failing_backends(status ? json::parse(*status, nullptr, false) : json::object());
  for (json& task : found["tasks"]) {
    const auto why = failing.find(task.value("backend", ""));
    if (!task.contains("error") && why != failing.end()) task["error"] = why->second;
  }
  if (output == Output::kJson) {
    fmt::print("{}\n", found.dump(2));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows{{"age", "kind", "object", "target", "reason"}};
  for (const json& task : found["tasks"])
    rows.push_back({human_duration(task.value("age_s", 0.0)), task.value("kind", ""), subject_of(task),
                    task.value("backend", task.value("target", "")), task.value("error", "")});
  if (rows.size() > 1) fmt::print("{}", format_table(rows));
  std::string counts;
  for (const auto& [kind, count] : found["kinds"].items())
    counts += fmt::format("{}{} {}", counts.empty() ? "" : ", ", count.get<std::uint64_t>(), kind);
  fmt::print("{}{}\n", counts.empty() ? "No pending tasks" : counts, found.value("more", false) ? ", and more" : "");
  return kExitOk;
}

}  // namespace

void add_task(CLI::App& app, Invocation& invocation) {
  CLI::App* task = add_command(app, "task", "Inspect background tasks");
  task->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command = add_command(*task, "ls", "List the oldest pending tasks and why they are waiting");
  add_host_option(*command, words->host, "Connect to this node (HOST[:ADMIN_PORT])");
  command->add_option("-n,--limit", words->limit, "Limit the number of tasks")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  add_output_option(*command, invocation);
  command->footer(
      "Examples:\n"
      "  kraken task ls --host 10.0.0.1\n\n"
      "Most tasks finish quickly. A delayed task shows its reason, such as an unreachable backend or node.");
  command->callback(
      [&invocation, words] { invocation.run = [&invocation, words] { return list(*words, invocation.output); }; });
}

}  // namespace kraken::tools
