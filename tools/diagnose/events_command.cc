// kraken events: what happened on the nodes lately.

#include "tools/admin_session.h"
#include "tools/command.h"
#include "tools/diagnose/problem_output.h"
#include "tools/image_names.h"

namespace kraken::tools {
namespace {

struct EventsArguments {
  unsigned limit = 50;

  void declare(Options& options) {
    options.add("--limit", limit, "Show this many of the latest events").range(1, 100000).shows_default();
  }
};

Outcome show_events(const EventsArguments& arguments, AdminSession& cluster) {
  const auto answer = cluster.call(api::kStatus.events({arguments.limit}));
  if (!answer) return failure(answer.error());
  Rows rows{{"TIME", "NODE", "CODE", "SUBJECT", "TEXT"}};
  for (const auto& event : answer->events)
    rows.push_back({event.time, event.node, event.code, quote_node(event.subject), quote_node(event.text)});
  return Outcome(cluster.document("events", *answer, format_table(rows))).except_on(answer->unanswered, kNoAnswerFrom);
}

}  // namespace

Commands events_commands() {
  return {command<show_events, EventsArguments>("events", "List recent problems, repairs, restarts and ring changes",
                                                "Example:\n  kraken events --limit 200\n\n"
                                                "Each node keeps its last 1,000 events until it restarts.\n"
                                                "Exits with 8 if a node did not answer.")};
}

}  // namespace kraken::tools
