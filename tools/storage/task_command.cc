// kraken task ls: what the cluster has still to do, and what it waits for.

#include "src/api/messages/upkeep.h"
#include "tools/command.h"
#include "tools/image_names.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

struct TaskArguments {
  std::uint32_t limit = 50;

  void declare(Options& options) {
    options.add("-n,--limit", limit, "Limit the number of tasks").range(1, 1000).shows_default();
  }
};

/// Backend -> why it takes nothing, as its nodes say.
std::map<std::string, std::string> failing_backends(const health::ClusterStatus& status) {
  std::map<std::string, std::string> why;
  for (const health::NodeStatus& node : status.nodes)
    for (const health::FailingBackend& backend : node.backends) why.emplace(backend.name, backend.why);
  return why;
}

std::string subject_of(const admin::PendingTask& task) {
  std::string text = task.repository;
  if (!task.tag.empty()) return text + ":" + task.tag;
  const std::string digest = task.digest;
  return text.empty() ? digest : text + "@" + digest;
}

Outcome list_tasks(const TaskArguments& arguments, const AdminSession& cluster) {
  auto answer = cluster.call(api::kUpkeep.tasks({arguments.limit}));
  if (!answer) return failure(answer.error(), "task ls");
  admin::PendingTasks& found = *answer;
  const auto failing = failing_backends(StatusSession(cluster).status().value_or(health::ClusterStatus()));
  for (admin::PendingTask& task : found.tasks) {
    const auto why = failing.find(task.backend);
    if (task.error.empty() && why != failing.end()) task.error = why->second;
  }
  Rows rows{{"age", "kind", "object", "target", "reason"}};
  for (const admin::PendingTask& task : found.tasks)
    rows.push_back({human_duration(task.age_s), task.kind, pod_name(subject_of(task)),
                    pod_name(task.backend.empty() ? task.target : task.backend), quote_node(task.error)});
  std::string text = rows.size() > 1 ? format_table(rows) : "";
  std::string counts;
  for (const auto& [kind, count] : found.kinds)
    counts += fmt::format("{}{} {}", counts.empty() ? "" : ", ", count, kind);
  append_to(text, "{}{}\n", counts.empty() ? "No pending tasks" : counts, found.more ? ", and more" : "");
  return value_of(found, text);
}

}  // namespace

Commands task_commands() {
  return {command_group("task", "Inspect background tasks"),
          command<list_tasks, TaskArguments>(
              "task ls", "List the oldest pending tasks and why they are waiting",
              "Examples:\n  kraken task ls --host 10.0.0.1\n\n"
              "Most tasks finish quickly. A delayed task shows its reason, such as an unreachable backend or node.")};
}

}  // namespace kraken::tools
