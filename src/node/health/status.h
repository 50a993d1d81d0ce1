#pragma once
// /status: how this node and, through it, the cluster is, as JSON.
//
//   GET /status             ClusterStatus (status_messages.h): every node of the cluster, asked by this one
//   GET /status?scope=node  NodeStatus: this node alone
//   GET /status?brief=true  without "shards", "agents" and indentation
//
// A node that does not answer within a second is in the list with "up": false and why.
// Threads: handlers run on any loop. What Deps points to outlives the server.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/node/health/problems.h"
#include "src/node/health/symptoms.h"
#include "src/base/clock.h"
#include "src/base/vitals.h"
#include "src/node/blobs/forward.h"
#include "src/node/metadata/settings_follower.h"
#include "src/net/task.h"
#include "src/node/replication/waiting.h"

namespace kraken::access {
class Gate;
}
namespace kraken::group {
class Node;
}
namespace kraken::http {
class Client;
class Router;
}  // namespace kraken::http

namespace kraken::metadata {
class Client;
namespace state {
struct TaskRow;
}
}  // namespace kraken::metadata
namespace kraken::net {
class FilePool;
}

namespace kraken::admin {

struct Monitor;

struct StatusMember {
  std::string label;
  std::string host;
  double weight = 100;
  bool leaves = false;  // the ring is without it, but it may still be needed, or run
};

struct SwarmSeen {
  std::size_t agents = 0;  // distinct peers that announced and have not expired
  std::size_t torrents = 0;
};

struct Reason {
  std::string code;  // for programs
  std::string text;  // for people; empty: there is no such reason
};

/// How this node is. /readyz, /status, the log and the metrics all say this.
struct Condition {
  Reason not_ready;        // what is waited for; empty: it is ready
  Reason takes_no_pushes;  // why, and what to do; empty: it takes them
  std::vector<vitals::Disk> disks;
  std::map<std::string, std::string> backends = {};  // those to which pushes cannot be brought now, and why
  std::vector<remotes::RemoteState> remotes = {};
  std::vector<std::string> conflicts = {};         // pushes that another cluster's replaced lately
  std::string certificate = {};                    // what is wrong with it; empty: nothing
  std::string users_file = {};                     // why access.htpasswd cannot be used
  std::string audit_log = {};                      // why the audit log cannot be written
  std::string open_peers = {};                     // kOpenPeers; empty: pieces go to those who may have them
  std::vector<std::string> foreign_backends = {};  // sentences: why collected blobs stay there
  std::map<std::string, WallTime> expiries = {};   // of certificates, by name
  std::vector<Problem> problems = {};              // all that have no field above
  bool is_open = false;                            // other hosts may do everything without a login
  std::vector<std::string> notes = {};             // for the operator; they leave the cluster healthy
};

/// In StatusDeps::settings, each member of the hashstate has this key, followed by its label.
inline constexpr std::string_view kHashstatePrefix = "hashstate.";

struct StatusDeps {
  group::Node* groups = nullptr;
  http::Client* client = nullptr;
  const access::Gate* gate = nullptr;                  // null without logins
  bool finish_ends_plaintext = false;                  // peers will require TLS once the rollout is finished
  std::string self;                                    // label
  std::function<std::vector<StatusMember>()> members;  // all nodes of the ring, this one too, and those that leave it
  /// One that leaves does not answer. True: nothing needs it any more, so it was stopped.
  std::function<bool(const std::string& label)> may_be_gone;
  ring::Addresses addresses;  // of every node's admin port, or of who passes requests on to it
  std::function<Condition()> condition;
  std::size_t max_replica = 3;
  std::string zone = {};
  std::string hash;                                          // hashring.hash
  std::string incarnation;                                   // hexadecimal
  std::string blob_store;                                    // hexadecimal
  std::vector<std::pair<std::string, std::uint16_t>> roles;  // name and port
  std::function<SwarmSeen()> swarm;
  std::function<std::vector<AgentSeen>()> agents;                      // by name
  std::function<std::size_t()> uploads;                                // in progress on this node
  std::function<std::map<std::string, std::uint64_t>()> pull_secrets;  // checks by result; may be unset
  std::function<RepairStatus()> repair;
  std::function<Traffic()> traffic;       // of this node's own clients
  std::function<PullTotals()> last_hour;  // of this node alone
  std::function<std::string()> backup;    // a JSON object about the whole cluster; unset: nothing
  MonotonicTime started{};

  std::shared_ptr<Monitor> monitor;  // the rest is for its checks
  metadata::Client* metadata = nullptr;
  const metadata::SettingsFollower* followed = nullptr;
  net::FilePool* pool = nullptr;
  std::function<bool()> is_listening;                                      // on all ports
  std::function<std::map<std::string, std::string>()> settings;            // that must match on all nodes
  std::function<std::map<std::string, double>()> weights;                  // of the hashstate, by label
  Duration hashstate_grace{};                                              // how long hashstates may differ
  std::map<std::string, bool> backends;                                    // by name: whether it is written
  std::function<std::string(const metadata::state::TaskRow&)> backend_of;  // empty: the task needs none
  std::string metadata_path;
  /// Of the blob files whose digests' first 16 bits are in [first, last]. Blocks.
  std::function<Result<std::uint64_t>(std::uint16_t first, std::uint16_t last)> blob_bytes;
};

void add_status_routes(http::Router& router, const StatusDeps& deps);

}  // namespace kraken::admin
