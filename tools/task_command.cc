// kraken task ls: what the cluster has still to do, and what it waits for.

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "tools/admin_session.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct Words {
  std::string host;
  std::uint32_t limit = 50;
};

/// Backend -> why it takes nothing, as its nodes say.
std::map<std::string, std::string> failing_backends(const admin::ClusterStatus& status) {
  std::map<std::string, std::string> why;
  for (const admin::NodeStatus& node : status.nodes)
    for (const admin::FailingBackend& backend : node.backends) why.emplace(backend.name, backend.why);
  return why;
}

std::string subject_of(const json& task) {
  std::string text = task.value("repository", "");
  if (task.contains("tag")) return text + ":" + task.value("tag", "");
  const std::string digest = task.value("digest", "");
  return text.empty() ? digest : text + "@" + digest;
}

int list(const Words& words, Output output) {
  AdminSession cluster(words.host);
  if (const auto connected = cluster.connect(); !connected) return refused(connected.error());
  auto answer = cluster.call(http::Method::kGet, fmt::format("/tasks?limit={}", words.limit));
  if (!answer) return report(answer.error(), "task ls");
  json& found = *answer;
  if (!found.contains("tasks"))
    return report(Error{Code::kProtocol, "the server is not a kraken node; check the address and port in --host"});
  const auto failing = failing_backends(cluster.status().value_or(admin::ClusterStatus()));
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
