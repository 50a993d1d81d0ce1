// kraken top: each node's rates, from the difference between two readings of its counters.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <thread>

#include "tools/diagnose/cluster_view.h"
#include "tools/diagnose/commands.h"

namespace kraken::tools {
namespace {

using json = nlohmann::ordered_json;

struct TopArguments {
  std::string host;
  unsigned interval_seconds = 2;
  bool once = false;
};

struct TopColumn {
  const char* heading;
  const char* field;
  const char* counter;  // of which the field is the rate; null: it is something else
  std::string (*format)(double);
};

std::string one_decimal(double value) { return fmt::format("{:.1f}", value); }
std::string as_percent(double share) { return fmt::format("{:.0f}%", 100 * share); }

constexpr TopColumn kTopColumns[] = {
    {"CPU", "cpu_cores", "cpu_seconds", as_percent},
    {"MEMORY", "resident_bytes", nullptr, human_bytes},
    {"REGISTRY/S", "registry_requests_per_second", "registry_requests", one_decimal},
    {"TAGS/S", "tag_requests_per_second", "tag_requests", one_decimal},
    {"TRACKER/S", "tracker_requests_per_second", "tracker_requests", one_decimal},
    {"5XX/S", "server_errors_per_second", "server_errors", one_decimal},
    {"RECEIVED/S", "received_bytes_per_second", "received_bytes", human_bytes},
    {"SEEDED/S", "seeded_bytes_per_second", "seeded_bytes", human_bytes},
    {"COMMITS/S", "commits_per_second", "commits", one_decimal},
    {"SYNC", "sync_mean_seconds", nullptr, human_duration},
};

/// The rates are null for a node that is down, has restarted, or is of an older release.
json rates_of(const json& node, const json& earlier_nodes) {
  json row{{"node", node["label"]}};
  for (const TopColumn& column : kTopColumns) row[column.field] = node.value(column.field, json());
  for (const json& earlier : earlier_nodes) {
    const double elapsed = node.value("uptime_s", 0.0) - earlier.value("uptime_s", 0.0);
    if (earlier["label"] != node["label"] || !earlier.contains("counters") || !node.contains("counters") ||
        elapsed <= 0)
      continue;
    const auto increase = [&](const char* name) {
      return std::max(0.0, node["counters"].value(name, 0.0) - earlier["counters"].value(name, 0.0));
    };
    for (const TopColumn& column : kTopColumns)
      if (column.counter != nullptr) row[column.field] = increase(column.counter) / elapsed;
    if (increase("syncs") > 0) row["sync_mean_seconds"] = increase("sync_seconds") / increase("syncs");
  }
  return row;
}

void print_rates(const json& rates, const json& status) {
  std::vector<std::vector<std::string>> rows{{"NODE"}};
  for (const TopColumn& column : kTopColumns) rows.back().emplace_back(column.heading);
  for (const json& node : rates) {
    rows.push_back({node.value("node", "")});
    for (const TopColumn& column : kTopColumns)
      rows.back().push_back(node[column.field].is_null() ? "-" : column.format(node[column.field]));
  }
  fmt::print("{}  {}\n{}", to_rfc3339(system_clock().wall()), status.value("health", json::object()).value("text", ""),
             format_table(rows));
  for (const json& problem : status["problems"]) print_problem(problem);
}

int show_top(const TopArguments& arguments, Output output) {
  ClusterView cluster(arguments.host);
  auto earlier = cluster.status();
  if (!earlier) return report(earlier.error());
  const bool redraws = !arguments.once && ::isatty(STDOUT_FILENO) != 0 && std::getenv("NO_COLOR") == nullptr;
  do {
    std::this_thread::sleep_for(std::chrono::seconds(arguments.interval_seconds));
    auto status = cluster.status();
    if (!status) {
      if (const int code = report(status.error()); arguments.once) return code;
      continue;
    }
    json rates = json::array();
    for (const json& node : status->at("nodes")) rates.push_back(rates_of(node, earlier->at("nodes")));
    if (output == Output::kJson) {
      fmt::print("{}\n",
                 cluster.session().document("top", {{"nodes", rates}, {"problems", status->at("problems")}}).dump());
    } else {
      if (redraws) fmt::print("\x1b[H\x1b[2J");
      print_rates(rates, *status);
    }
    flush_output();
    earlier = std::move(status);
  } while (!arguments.once);
  return kExitOk;
}

}  // namespace

void add_top(CLI::App& app, Invocation& invocation) {
  auto arguments = std::make_shared<TopArguments>();
  CLI::App* command = add_command(app, "top", "Show each node's request rates, throughput, CPU and disk latency");
  add_host_option(*command, arguments->host);
  command->add_option("--interval", arguments->interval_seconds, "Measure over this many seconds")
      ->check(CLI::Range(1, 3600))
      ->capture_default_str();
  command->add_flag("--once", arguments->once, "Print one measurement and exit");
  add_output_option(*command, invocation);
  command->footer(
      "Example:\n  kraken top --once\n\nRECEIVED counts uploads and replicas, SEEDED the pieces sent to agents, and "
      "SYNC is the mean\n"
      "time of a Raft log sync. Traffic between agents is not included.\nExits with 4 if no node is reachable.");
  command->callback([&invocation, arguments] {
    invocation.run = [&invocation, arguments] { return show_top(*arguments, invocation.output); };
  });
}

}  // namespace kraken::tools
