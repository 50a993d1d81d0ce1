// kraken task ls: what the cluster has still to do, and what it waits for.

#include <CLI/CLI.hpp>
#include <cstdio>

#include "src/api/messages/upkeep.h"
#include "tools/admin_session.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

struct Words {
  std::uint32_t limit = 50;
};

/// Backend -> why it takes nothing, as its nodes say.
std::map<std::string, std::string> failing_backends(const admin::ClusterStatus& status) {
  std::map<std::string, std::string> why;
  for (const admin::NodeStatus& node : status.nodes)
    for (const admin::FailingBackend& backend : node.backends) why.emplace(backend.name, backend.why);
  return why;
}

std::string subject_of(const admin::PendingTask& task) {
  std::string text = task.repository;
  if (!task.tag.empty()) return text + ":" + task.tag;
  const std::string digest = task.digest;
  return text.empty() ? digest : text + "@" + digest;
}

int list(const Words& words, AdminSession& cluster) {
  auto answer = cluster.call(api::kUpkeep.tasks({words.limit}));
  if (!answer) return report(answer.error(), "task ls");
  admin::PendingTasks& found = *answer;
  const auto failing = failing_backends(cluster.status().value_or(admin::ClusterStatus()));
  for (admin::PendingTask& task : found.tasks) {
    const auto why = failing.find(task.backend);
    if (task.error.empty() && why != failing.end()) task.error = why->second;
  }
  if (cluster.output == Output::kJson) {
    fmt::print("{}\n", message_text(found, 2));
    return kExitOk;
  }
  std::vector<std::vector<std::string>> rows{{"age", "kind", "object", "target", "reason"}};
  for (const admin::PendingTask& task : found.tasks)
    rows.push_back({human_duration(task.age_s), task.kind, subject_of(task),
                    task.backend.empty() ? task.target : task.backend, task.error});
  if (rows.size() > 1) fmt::print("{}", format_table(rows));
  std::string counts;
  for (const auto& [kind, count] : found.kinds)
    counts += fmt::format("{}{} {}", counts.empty() ? "" : ", ", count, kind);
  fmt::print("{}{}\n", counts.empty() ? "No pending tasks" : counts, found.more ? ", and more" : "");
  return kExitOk;
}

}  // namespace

void add_task(CLI::App& app, Invocation& invocation) {
  CLI::App* task = add_command(app, "task", "Inspect background tasks", kStorageGroup);
  task->require_subcommand(1);
  auto words = std::make_shared<Words>();
  CLI::App* command =
      add_admin_command(*task, invocation, "ls", "List the oldest pending tasks and why they are waiting",
                        [words](AdminSession& cluster) { return list(*words, cluster); });
  command->add_option("-n,--limit", words->limit, "Limit the number of tasks")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  command->footer(
      "Examples:\n"
      "  kraken task ls --host 10.0.0.1\n\n"
      "Most tasks finish quickly. A delayed task shows its reason, such as an unreachable backend or node.");
}

}  // namespace kraken::tools
