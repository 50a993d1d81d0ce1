#pragma once
// Keeps a node's logins in line with the cluster's record, the setting kClosed (docs/design/access.md).
//
// With logins, a node writes that record, and gives its gate the stored users and permissions.
// Without them, it serves no client while the record exists or may exist. It removes the record once every member has
// `access.open`. Meanwhile it keeps voting and serving other nodes, so that the nodes can be restarted one at a time.
// Threads: any; `run` on the loop of its scope.

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include "config/config.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/client.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/nodes.h"
#include "src/node/policy/live.h"

namespace kraken::access {

/// kDenied if the node's data is of a closed cluster, and `config` has neither logins nor `access.open`. Another error:
/// the data cannot tell. Blocks.
Result<> check_closed(const config::NodeConfig& config, const kv::View& store);

/// What a node tells the others as its setting `access`: "on", "open" or "off".
std::string access_mode(const config::Access& access);

class Admittance {
 public:
  /// All of them outlive it.
  struct Deps {
    const config::Access& config;  // as it was at the start
    const net::Certificates& certificates;
    Gate* gate;  // null without logins
    const peers::Nodes& nodes;
    metadata::Client& client;
    metadata::SettingsFollower& followed;
    policy::Live& policy;
  };

  /// `is_filling`: the node came without data, and may not have all of its rows yet.
  Admittance(Deps deps, const kv::View& store, bool is_filling);

  /// Ends once the node knows the record, and leaves workers in `scope` that follow it.
  /// kDenied: the cluster turned out to be closed, and the node must exit. REQUIRES: the node has joined.
  net::Task<> run(net::WorkerScope& scope);

  /// Whether a reload may take `access`.
  Result<> check(const config::Access& access) const;
  /// Whether the node serves clients, with logins or without.
  bool admits() const;
  /// Whether it has no logins, and its cluster requires them.
  bool is_shut_out() const { return !has_logins() && is_closed_; }
  /// Empty if it admits.
  std::string why_not_admitting() const;
  /// Precedes every rule that reads data.
  http::Rule rule() const;
  /// The gate's rule. While stored data waits for its migration, the grants that it implies are missing, so a denial
  /// is not final, and the client is told to try again.
  http::Rule gate_rule() const;

 private:
  bool has_logins() const { return deps_.gate != nullptr; }
  bool is_exempt(const http::Operation& operation) const;
  void note_record();
  /// From now on, the gate gets the rights of each snapshot.
  void share_rights();
  net::Task<> catch_up();
  net::Task<> close();
  net::Task<> reopen();

  const Deps deps_;
  std::atomic<bool> is_closed_{false};
  std::atomic<bool> is_known_{false};  // this node's rows are recent enough to go by
  mutable std::mutex mutex_;
  std::vector<std::string> not_open_;  // labels; guarded by mutex_
};

}  // namespace kraken::access
