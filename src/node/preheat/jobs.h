#pragma once
// Preheat jobs, stored as settings so that every node has them (docs/formats/metadata.md). Threads: any loop.

#include <memory>
#include <mutex>
#include <set>

#include "src/api/messages/jobs.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/preheat/selection.h"

namespace kraken::preheat {

using jobs::State;

/// The targets are the nodes, counted as one, and each agent.
struct Summary {
  State state = State::kPending;
  bool on_nodes = false;
  std::uint64_t node_bytes = 0;
  std::uint64_t done = 0;
  std::uint64_t failed = 0;
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;
  std::map<std::string, std::string> failures;  // the first few, by target
  friend bool operator==(const Summary&, const Summary&) = default;
  void fields(this auto& s, auto each) {
    KR_ADDED(done, done_bytes, failed, failures, node_bytes, on_nodes, state, total_bytes)
  }
};

struct Job {
  std::string id;
  std::string image;  // as it was requested
  std::string repository;
  std::string digest;
  std::string platform;
  std::vector<std::string> include;  // file patterns
  std::string tag;                   // of a notification; imported after the blobs
  bool unpack = false;
  std::string by;
  std::string warning;
  std::int64_t created_ms = 0;  // Unix time
  std::int64_t timeout_seconds = 0;
  std::uint64_t agent_count = 0;
  std::vector<std::string> open_patterns;  // of its Selection; it cannot succeed while there are any
  std::vector<std::string> missing;        // of its Selection; they are no targets
  Summary summary;

  // Not in the job's row:
  std::uint64_t revision = 0;
  std::shared_ptr<const Targets> agents;  // null until all are stored, and once the job has ended

  bool is_active() const { return summary.state <= State::kRunning; }
  std::chrono::milliseconds age() const;
  /// The name under which this agent is among `agents`.
  std::optional<std::string> target_for(const std::string& name, const std::string& address) const;
  /// Also adds or removes the warning that goes with them.
  void set_open_patterns(std::vector<std::string> patterns);
  void fields(this auto& s, auto each) {
    KR_ADDED(agent_count, by, created_ms, digest, id, image, include)
    KR_SPARSE(missing, open_patterns) KR_ADDED(platform, repository, summary, tag, timeout_seconds, unpack, warning)
  }
};

/// The active jobs: each user's first, then each user's second, and so on. Users with fewer jobs go ahead.
std::vector<std::reference_wrapper<const Job>> in_turns(const std::vector<Job>& jobs);

class Jobs {
 public:
  static constexpr std::size_t kActiveMax = 256;
  using List = std::shared_ptr<const std::vector<Job>>;  // oldest first

  /// Both outlive this.
  Jobs(metadata::Client& client, metadata::SettingsFollower& followed) : client_(client), followed_(followed) {}

  /// A worker that keeps local() current.
  net::Worker follow();
  List local() const;
  /// Linearizable.
  net::Task<List> read();

  /// Returns an existing job with the same id or, if the id is empty, an active one with the same image and agents.
  /// kOverloaded beyond the user's share of kActiveMax active jobs.
  net::Task<Job> create(Job job, Targets agents);
  /// kConflict if the job has changed since it was read.
  net::Task<> update(Job job);
  /// Stores those of `agents` that the job lacks, and then updates it. It may be repeated after a failure.
  net::Task<> add_agents(Job job, Targets agents);
  /// Erases old jobs, and the targets of those that have ended.
  net::Task<> prune();
  /// Returns once local() shows that the job has ended, or after `timeout`.
  net::Task<> wait_for_end(std::string id, Duration timeout);

  /// Notified when local() has changed, and by whoever has news of a job.
  net::Event changed;

 private:
  /// Oldest first. Reuses what local() has, so only an active job that is new has no agents.
  Result<std::vector<Job>> jobs_in(const std::vector<metadata::Setting>& rows) const;
  void apply_changes();
  /// A `first_part` other than 0 adds to the job's agents, and kConflict says that another leader has done so.
  net::Task<> store_agents(std::string id, const Targets& agents, std::size_t first_part);

  metadata::Client& client_;
  metadata::SettingsFollower& followed_;
  mutable std::mutex mutex_;
  List local_ = std::make_shared<std::vector<Job>>();
};

}  // namespace kraken::preheat
