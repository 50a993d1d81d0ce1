#pragma once
// A node's health, as /readyz, /status, systemd and the log report it. Threads: any.

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include "config/shared.h"
#include "src/base/outcomes.h"
#include "src/base/problems.h"
#include "src/net/workers.h"
#include "src/node/background_jobs.h"
#include "src/node/health/status.h"
#include "src/node/swarm.h"

namespace kraken::node {

class Health {
 public:
  Health(Runtime& runtime, peers::Membership& membership, ExternalServices& external, Metadata& metadata,
         Storage& storage, BackgroundJobs& jobs)
      : runtime_(runtime),
        membership_(membership),
        external_(external),
        metadata_(metadata),
        storage_(storage),
        jobs_(jobs) {}

  void set_listening() { listening_ = true; }
  void set_stopping() { stopping_ = true; }
  bool is_listening() const { return listening_ && !stopping_; }
  /// The reason, or empty if the node is ready.
  std::string not_ready() const { return why_not_ready().text; }
  /// Like not_ready, for load balancers. It overlooks shards without a leader while this node reaches half of the ring,
  /// because no other node would serve them either.
  std::string not_serving();
  /// The reason, or empty if the node accepts pushes.
  std::string takes_no_pushes() const { return why_no_pushes().text; }
  /// What /status is read from. The arguments outlive the result.
  health::StatusDeps status_deps(const Swarm& swarm, const peers::Agents& fleet, const http::ClientOutcomes& clients);
  /// Open files hide that the metadata directory is gone, until the next restart.
  net::Worker watch_metadata();
  /// An agent whose certificate fails cannot report that itself.
  void note_rejected_agent(const std::string& address, std::string_view error);
  void reload(const config::NodeConfig& running);

 private:
  /// A disk that is below its reserve, or has failed.
  struct FullDisk {
    std::string path;
    const char* store;
    const char* instead;  // what the others do meanwhile
    bool others_have_room;
    std::string failure = {};

    health::Reason reason(std::string_view before, std::string_view after) const;
  };
  static std::string token_checksum(const config::NodeConfig& config);
  health::Reason why_not_ready() const;
  health::Reason why_no_pushes() const;
  bool lacks_leader() const;
  std::vector<FullDisk> full_disks() const;
  health::Condition condition() const;
  /// The problems of the host, and of the libraries below the node.
  RaisedProblems find_problems() const;
  void add_unusable_backends(RaisedProblems& found) const;
  /// The settings in effect that must match on all nodes.
  std::map<std::string, std::string> settings() const;
  std::map<std::string, double> weights() const;

  Runtime& runtime_;
  peers::Membership& membership_;
  ExternalServices& external_;
  Metadata& metadata_;
  Storage& storage_;
  BackgroundJobs& jobs_;
  const config::NodeConfig& config_ = runtime_.config;
  const std::string token_checksum_ = token_checksum(config_);
  std::atomic<bool> listening_{false};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> was_serving_{false};
  std::atomic<bool> has_metadata_{true};
  OutcomeWindow rejected_agents_;
  const MonotonicTime opened_ = system_clock().monotonic();
  mutable std::mutex settings_mutex_;
  std::map<std::string, std::string> settings_ = config::shared_values(config_);
  ProblemCheck problems_{[this] { return find_problems(); }};
};

}  // namespace kraken::node
