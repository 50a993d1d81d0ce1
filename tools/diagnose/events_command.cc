// kraken events: what happened on the nodes lately.

#include <CLI/CLI.hpp>

#include "tools/admin_session.h"
#include "tools/diagnose/commands.h"
#include "tools/diagnose/problem_output.h"

namespace kraken::tools {
namespace {

struct EventsArguments {
  unsigned limit = 50;
};

int show_events(const EventsArguments& arguments, AdminSession& cluster) {
  const auto answer = cluster.call(api::kStatus.events({arguments.limit}));
  if (!answer) return report(answer.error());
  std::vector<std::vector<std::string>> rows{{"TIME", "NODE", "CODE", "SUBJECT", "TEXT"}};
  for (const auto& event : answer->events)
    rows.push_back({event.time, event.node, event.code, event.subject, event.text});
  cluster.print_message("events", *answer, format_table(rows));
  return report_unanswered(answer->unanswered);
}

}  // namespace

void add_events(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<EventsArguments>();
  CLI::App* command = add_admin_command(
      app, invocation, "events", "List recent problems, repairs, restarts and ring changes",
      [arguments](AdminSession& cluster) { return show_events(*arguments, cluster); }, kMonitorGroup);
  command->add_option("--limit", arguments->limit, "Show this many of the latest events")
      ->check(CLI::Range(1, 100'000))
      ->capture_default_str();
  command->footer(
      "Example:\n  kraken events --limit 200\n\nEach node keeps its last 1,000 events until it restarts.\nExits with 8 "
      "if a node did not answer.");
}

}  // namespace kraken::tools
