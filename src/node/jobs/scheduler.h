#pragma once
// Starts periodic jobs on the shards that this node leads. The start of each schedule and the last run on each shard
// are replicated, so neither a restart nor a new leader delays or repeats a run.
//
// Threads: the runner's loop. Lifetime: the Workers stop before this or the runner is destroyed.

#include <deque>

#include "src/node/jobs/leadership.h"
#include "src/node/jobs/runner.h"
#include "src/node/metadata/setting_kinds.h"

namespace kraken::jobs {

struct Schedule {
  std::string kind;
  /// Each has its own runs.
  std::function<std::vector<std::string>()> subjects = [] { return std::vector<std::string>(1); };
  Duration first = std::chrono::hours(6);  // after the cluster first sees these `settings`
  Duration interval = std::chrono::hours(6);
  std::function<std::string()> settings = [] { return std::string(); };
  std::function<std::string()> why_paused = [] { return std::string(); };
  ShardJob job;
};

/// For a job that runs once for the whole cluster, and whose owner stores when it last ran.
struct ClusterSchedule {
  std::string kind;
  std::string subject;
  std::function<net::Task<bool>()> is_due;  // on this node
  Job job;
  std::function<std::optional<ScheduleStatus>()> status;  // none: it is not configured
};

class Scheduler {
 public:
  Scheduler(Runner& runner, metadata::Client& metadata, const Leadership& leadership, net::Workers& workers,
            const Clock& clock = system_clock())
      : runner_(runner),
        metadata_(metadata),
        leadership_(leadership),
        clock_(clock),
        scope_(workers, runner.executor(), net::StopStage::kFirst) {}

  // Both are called before the Workers start.
  void add(Schedule schedule);
  void add_for_cluster(ClusterSchedule schedule);

  /// Runs the schedule with this index if it is due. A worker repeats it.
  net::Task<> poll(std::size_t index);
  net::Task<std::vector<ScheduleStatus>> status();
  /// Erases the rows of schedules that have not been configured for a month, such as those of a removed remote.
  net::Task<> forget_unused();

 private:
  struct Entry {
    const Schedule& schedule;
    std::string subject;
    std::string settings;  // since `since_ms`
    std::int64_t since_ms = 0;
    bool is_registered = false;
    std::map<metadata::ShardId, std::int64_t> last_ms = {};
    std::uint32_t failures = 0;
    MonotonicTime retry_at{};

    metadata::SettingName<std::string> row(std::string_view name) const;
    std::int64_t due_ms(metadata::ShardId shard, std::int64_t now_ms) const;
  };

  /// An entry may leave its schedule while a task uses it.
  using Entries = std::vector<std::shared_ptr<Entry>>;
  struct Scheduled {
    Schedule schedule;
    Entries entries = {};
  };

  /// Brings them in line with the schedule's subjects and settings.
  Entries entries_of(Scheduled& scheduled) const;
  Entries all_entries();
  net::Task<> poll_entry(Entry& entry);
  net::Task<> poll_for_cluster(std::size_t index);
  /// Reads the replicated times, and registers the schedule if it is new or has changed.
  net::Task<> sync(Entry& entry);
  std::vector<metadata::ShardId> due_shards(const Entry& entry) const;
  net::Task<> run_due(Entry& entry, Run& run);
  net::Task<> mark_done(Entry& entry, metadata::ShardId shard);

  Runner& runner_;
  metadata::Client& metadata_;
  const Leadership& leadership_;
  const Clock& clock_;
  std::deque<Scheduled> scheduled_;
  std::vector<ClusterSchedule> cluster_schedules_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::jobs
