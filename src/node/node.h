#pragma once
// One cluster node: every role of the design's table in this process, started and stopped in order.
//
// Start: folders, store (its logs are walked first), Raft groups, blob store, blobs, tasks, peers, then the listeners, each
// on node.host alone. A node that starts before the others listens, answers 503 and says whom it waits for; it is ready
// when its shards have leaders and have caught up. Stop is the reverse: leaderships are handed on while requests are still
// taken, then no more connections, what runs gets http.drain to end, then threads end.
// Threads: open, start and stop from main. docs/design/architecture.md has the picture.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "config/load.h"
#include "src/base/error.h"

namespace kraken::net {
class Loops;
class Workers;
}

namespace kraken::node {

class Node {
 public:
  /// Opens everything and joins the groups; listens on the Raft port alone. Each error is the sentence for the user:
  /// configuration, a folder that cannot be used, damage, a port that is taken.
  /// `refuse` hears if the data does not allow the `access` section. A node that starts without data, or behind, finds that out
  /// later, on any thread, and admits no client.
  static Result<std::unique_ptr<Node>> open(config::NodeConfig config, std::function<void(const Error&)> refuse = [](const Error&) {});
  ~Node();  // stop()

  /// Opens the other ports.
  Result<void> start();
  /// Whether a reload may take this section: logins change only with a restart, and an upgrade must not widen a permission.
  Result<> check_rules(const config::Access& access) const;
  /// Empty when ready; else what is waited for.
  std::string not_ready() const;
  /// Of a node that may be ready all the same: why, and what to do; empty: it takes them.
  std::string takes_no_pushes() const;
  const std::string& label() const;
  /// Takes over what may change while the node runs, of the options that reload (config/options.h). Between start and stop.
  void reload(const config::NodeConfig& config);
  /// Takes the hashstate, unless it changes this node's label or address. An error changes nothing. Between start and stop.
  Result<> set_hashstate(const config::NodeConfig& config);
  void reload_policy(const config::NodeConfig& config);
  void reload_agent_settings(const config::NodeConfig& config);
  net::Loops& loops();
  net::Workers& workers();
  /// Looks at once whether the files of certificates have changed. Between start and stop.
  void read_certificates();
  /// Repeating it is harmless.
  void stop();

 private:
  class Impl;
  explicit Node(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace kraken::node
