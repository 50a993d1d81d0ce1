// kraken top: each node's rates, from the difference between two readings of its counters.

#include <thread>

#include "src/base/json_fields.h"
#include "tools/command.h"
#include "tools/diagnose/problem_output.h"
#include "tools/status_session.h"

namespace kraken::tools {
namespace {

using OrderedJson = nlohmann::ordered_json;

struct TopArguments {
  std::string host;
  std::chrono::seconds interval{2};
  bool once = false;

  void declare(Options& options) {
    options.host(host);
    options.add("--interval", interval, "Measure over this many seconds").range(1, 3600).shows_default();
    options.add("--once", once, "Print one measurement and exit");
    options.output();
  }
};

struct TopColumn {
  const char* heading;
  const char* field;
  double (*counter)(const health::Counters&);  // of which the field is the rate; null: it is something else
  std::string (*format)(double);
};

std::string one_decimal(double value) { return fmt::format("{:.1f}", value); }
std::string as_percent(double share) { return fmt::format("{:.0f}%", 100 * share); }

template <auto member>
double total_of(const health::Counters& counters) {
  return static_cast<double>(counters.*member);
}

constexpr TopColumn kTopColumns[] = {
    {"CPU", "cpu_cores", total_of<&health::Counters::cpu_seconds>, as_percent},
    {"MEMORY", "resident_bytes", nullptr, human_bytes},
    {"REGISTRY/S", "registry_requests_per_second", total_of<&health::Counters::registry_requests>, one_decimal},
    {"TAGS/S", "tag_requests_per_second", total_of<&health::Counters::tag_requests>, one_decimal},
    {"TRACKER/S", "tracker_requests_per_second", total_of<&health::Counters::tracker_requests>, one_decimal},
    {"5XX/S", "server_errors_per_second", total_of<&health::Counters::server_errors>, one_decimal},
    {"RECEIVED/S", "received_bytes_per_second", total_of<&health::Counters::received_bytes>, human_bytes},
    {"SEEDED/S", "seeded_bytes_per_second", total_of<&health::Counters::seeded_bytes>, human_bytes},
    {"COMMITS/S", "commits_per_second", total_of<&health::Counters::commits>, one_decimal},
    {"SYNC", "sync_mean_seconds", nullptr, human_duration},
};

/// The rates are null for a node that is down or has restarted.
OrderedJson rates_of(const health::NodeStatus& node, const std::vector<health::NodeStatus>& earlier_nodes) {
  OrderedJson row{{"node", node.label}};
  for (const TopColumn& column : kTopColumns) row[column.field] = nullptr;
  if (node.up) row["resident_bytes"] = node.resident_bytes;
  for (const health::NodeStatus& earlier : earlier_nodes) {
    const double elapsed = node.uptime_s - earlier.uptime_s;
    if (earlier.label != node.label || !earlier.up || !node.up || elapsed <= 0) continue;
    const auto increase = [&](auto total) { return std::max(0.0, total(node.counters) - total(earlier.counters)); };
    for (const TopColumn& column : kTopColumns)
      if (column.counter != nullptr) row[column.field] = increase(column.counter) / elapsed;
    if (const double syncs = increase(total_of<&health::Counters::syncs>); syncs > 0)
      row["sync_mean_seconds"] = increase(total_of<&health::Counters::sync_seconds>) / syncs;
  }
  return row;
}

std::string rates_text(const OrderedJson& rates, const health::ClusterStatus& status) {
  Rows rows{{"NODE"}};
  for (const TopColumn& column : kTopColumns) rows.back().emplace_back(column.heading);
  for (const OrderedJson& node : rates) {
    rows.push_back({node.value("node", "")});
    for (const TopColumn& column : kTopColumns)
      rows.back().push_back(node[column.field].is_null() ? "-" : column.format(node[column.field]));
  }
  return fmt::format("{}  {}\n{}{}", to_rfc3339(system_clock().wall()), status.health.text, format_table(rows),
                     problem_lines(status.problems));
}

Outcome show_top(const TopArguments& arguments, Printer& out) {
  StatusSession cluster(arguments.host);
  auto earlier = cluster.status();
  if (!earlier) return failure(earlier.error());
  const bool redraws = !arguments.once && std::getenv("NO_COLOR") == nullptr;
  do {
    std::this_thread::sleep_for(arguments.interval);
    auto status = cluster.status();
    if (!status) {
      if (arguments.once) return failure(status.error());
      report(status.error());
      continue;
    }
    OrderedJson rates = OrderedJson::array();
    for (const health::NodeStatus& node : status->nodes) rates.push_back(rates_of(node, earlier->nodes));
    const OrderedJson result{{"nodes", rates}, {"problems", json_fields::encode(status->problems)}};
    const Value shown = cluster.document("top", result, rates_text(rates, *status), -1);
    if (redraws) {
      out.redraw(shown);
    } else {
      out.emit(shown);
    }
    flush_output();
    earlier = std::move(status);
  } while (!arguments.once);
  return kExitOk;
}

}  // namespace

Commands top_commands() {
  return {command<show_top, TopArguments>(
      "top", "Show each node's request rates, throughput, CPU and disk latency",
      "Example:\n  kraken top --once\n\n"
      "RECEIVED counts uploads and replicas, SEEDED the pieces sent to agents, and SYNC is the mean\n"
      "time of a Raft log sync. Traffic between agents is not included.\n"
      "Exits with 4 if no node is reachable.")};
}

}  // namespace kraken::tools
