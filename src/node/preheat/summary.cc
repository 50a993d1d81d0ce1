#include "src/node/preheat/summary.h"

#include "src/base/json_fields.h"
#include "src/base/printable.h"

namespace kraken::preheat {
namespace {

constexpr std::size_t kFailuresBytesMax = 8 * 1024;  // the job must fit in a setting

class Tally {
 public:
  /// An unfinished target fails with `verdict`, unless that is empty.
  void add(const std::string& target, const Progress& progress, const std::string& verdict) {
    summary.done_bytes += progress.done_bytes;
    summary.total_bytes += progress.total_bytes != 0 ? progress.total_bytes : summary.node_bytes;
    const std::string& error = progress.finished ? progress.error : verdict;
    if (!error.empty()) {
      add_failure(target, error);
    } else if (progress.finished) {
      ++summary.done;
    }
  }

  void add_failure(const std::string& target, std::string_view error) {
    ++summary.failed;
    if (bytes_ > kFailuresBytesMax) return;
    const std::string shown = printable(error.substr(0, kErrorBytesMax));
    bytes_ += message_text(std::vector<std::string>{target, shown}).size();
    if (bytes_ <= kFailuresBytesMax) summary.failures.emplace(target, shown);
  }

  Summary summary;

 private:
  std::size_t bytes_ = 0;
};

void add_agents_to(Tally& tally, const Targets& agents, const JobProgress& progress, const std::string& timeout) {
  const MonotonicTime now = system_clock().monotonic();
  for (const std::string& agent : agents) {
    const auto found = progress.agents.find(agent);
    const bool has_reported = found != progress.agents.end();
    const Sighting last = has_reported ? found->second : Sighting{{}, progress.began};
    const bool is_silent = now - last.at > kSilenceMax || (!has_reported && !timeout.empty());
    tally.add(agent, last.progress, is_silent ? "no report; the agent is down or unknown" : timeout);
  }
}

}  // namespace

Summary summarize(const Job& job, const JobProgress& progress) {
  const std::string timeout = job.age() > std::chrono::seconds(job.timeout_seconds) ? "timed out" : "";
  const Progress nodes = progress.nodes.value_or(Progress{});
  Tally tally;
  Summary& summary = tally.summary;
  summary.node_bytes = nodes.total_bytes;
  tally.add("nodes", nodes, timeout);
  summary.on_nodes = summary.done == 1;
  const bool have_nodes_failed = summary.failed == 1;

  // The list of agents is a target too, as long as it may be incomplete.
  const bool is_list_open = !job.open_patterns.empty();
  if (is_list_open && !timeout.empty() && !have_nodes_failed)
    tally.add_failure("other agents", fmt::format("{}: {}", timeout, kIncompleteRoster));
  const std::uint64_t agent_count = job.agents ? job.agents->size() : job.agent_count;
  const std::uint64_t target_count = 1 + agent_count + (is_list_open ? 1U : 0U);

  if (job.summary.on_nodes && job.agents) {
    add_agents_to(tally, *job.agents, progress, timeout);
  } else {
    summary.total_bytes += job.agent_count * summary.node_bytes;
  }
  if (have_nodes_failed || summary.done + summary.failed == target_count) {
    summary.state = summary.failed == 0 ? State::kSuccess : State::kFail;
  } else if (progress.nodes) {
    summary.state = State::kRunning;
  }
  return summary;
}

}  // namespace kraken::preheat
