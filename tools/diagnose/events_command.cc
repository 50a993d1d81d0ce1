// kraken events: what happened on the nodes lately.

#include <CLI/CLI.hpp>

#include "src/base/json_fields.h"
#include "tools/admin_session.h"
#include "tools/diagnose/commands.h"
#include "tools/diagnose/problem_output.h"

namespace kraken::tools {
namespace {

struct EventsArguments {
  std::string host;
  unsigned limit = 50;
};

int show_events(const EventsArguments& arguments, Output output) {
  AdminSession cluster(arguments.host);
  const auto answer = cluster.call(api::kStatus.events({arguments.limit}));
  if (!answer) return report(answer.error());
  std::vector<std::vector<std::string>> rows{{"TIME", "NODE", "CODE", "SUBJECT", "TEXT"}};
  for (const auto& event : answer->events)
    rows.push_back({event.time, event.node, event.code, event.subject, event.text});
  fmt::print("{}", output == Output::kJson ? cluster.document("events", json_fields::encode(*answer)).dump(2) + "\n"
                                           : format_table(rows));
  return report_unanswered(answer->unanswered);
}

}  // namespace

void add_events(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<EventsArguments>();
  CLI::App* command =
      add_command(app, "events", "List recent problems, repairs, restarts and ring changes", kMonitorGroup);
  add_host_option(*command, arguments->host);
  command->add_option("--limit", arguments->limit, "Show this many of the latest events")
      ->check(CLI::Range(1, 100'000))
      ->capture_default_str();
  add_output_option(*command, invocation);
  command->footer(
      "Example:\n  kraken events --limit 200\n\nEach node keeps its last 1,000 events until it restarts.\nExits with 8 "
      "if a node did not answer.");
  command->callback([&invocation, arguments] {
    invocation.run = [&invocation, arguments] { return show_events(*arguments, invocation.output); };
  });
}

}  // namespace kraken::tools
