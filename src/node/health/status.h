#pragma once
// Serves /status, and declares what a node's health is read from.
//
//   GET /status             ClusterStatus (src/api/messages/status.h), for which this node asks all others
//   GET /status?scope=node  NodeStatus of this node alone
//   GET /status?brief=true  without "shards", "agents" and indentation
//   GET /agents             AgentList (src/api/messages/fleet.h)
//
// A node that does not respond within a second is listed with "up": false and the error.
// Threads: handlers run on any loop. What StatusDeps points to outlives the server.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/vitals.h"
#include "src/net/task.h"
#include "src/node/health/symptoms.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/nodes.h"

namespace kraken::access {
class Gate;
}
namespace kraken::backend {
class Backends;
}
namespace kraken::backup {
class Service;
}
namespace kraken::blob {
class Store;
}
namespace kraken::blobs {
class HashScrubber;
class Scrubber;
class Uploads;
}  // namespace kraken::blobs
namespace kraken::group {
class Node;
}
namespace kraken::http {
class ClientOutcomes;
class Router;
}  // namespace kraken::http
namespace kraken::metadata {
class Client;
}
namespace kraken::net {
class Certificates;
class FilePool;
class Workers;
}  // namespace kraken::net
namespace kraken::peers {
class Agents;
}
namespace kraken::replication {
class Replication;
}
namespace kraken::upkeep {
class Repair;
class WriteBack;
}  // namespace kraken::upkeep
namespace kraken::teams {
class PullSecrets;
}
namespace kraken::tracker {
class Agents;
class Inventory;
class PeerIndex;
}  // namespace kraken::tracker

namespace kraken::health {

struct Monitor;

struct Reason {
  std::string code;  // for programs
  std::string text;  // for people; empty: there is no such reason
};

/// Whether this node as a whole can serve. Its components report their own problems (src/base/problems.h).
struct Condition {
  Reason not_ready;        // what it waits for
  Reason takes_no_pushes;  // why, and what to do
  std::vector<vitals::Disk> disks;
  bool is_open = false;                 // other hosts may do everything without a login
  std::vector<std::string> notes = {};  // for the operator; they leave the cluster healthy
};

/// In StatusDeps::settings, each member of the hashstate has this key, followed by its label.
inline constexpr std::string_view kHashstatePrefix = "hashstate.";

struct StatusDeps {
  std::string self;  // label
  std::string zone;
  std::string incarnation;                                   // hexadecimal
  std::vector<std::pair<std::string, std::uint16_t>> roles;  // name and port
  std::size_t max_replica = 3;
  std::string hash;            // hashring.hash
  Duration hashstate_grace{};  // how long hashstates may differ
  std::string metadata_path;
  MonotonicTime started{};

  std::shared_ptr<Monitor> monitor;
  net::FilePool* pool = nullptr;
  const net::Workers* workers = nullptr;
  const net::Certificates* certificates = nullptr;
  const access::Gate* gate = nullptr;  // null without logins
  group::Node* groups = nullptr;
  metadata::Client* metadata = nullptr;
  const metadata::SettingsFollower* followed = nullptr;
  const peers::Nodes* nodes = nullptr;
  const peers::Agents* fleet = nullptr;
  const tracker::Agents* agents = nullptr;  // those that report to this node
  const tracker::Inventory* inventory = nullptr;
  const tracker::PeerIndex* peer_index = nullptr;
  const http::ClientOutcomes* clients = nullptr;
  const blob::Store* files = nullptr;
  const blobs::Uploads* uploads = nullptr;
  const upkeep::Repair* repair = nullptr;
  const blobs::Scrubber* scrubber = nullptr;
  const blobs::HashScrubber* hash_scrubber = nullptr;
  backend::Backends* backends = nullptr;                  // null without backends
  const upkeep::WriteBack* write_back = nullptr;          // null without backends
  const replication::Replication* replication = nullptr;  // may be null
  const backup::Service* backup = nullptr;
  const teams::PullSecrets* pull_secrets = nullptr;

  // Only the assembled node (src/node/health.h) knows the rest.
  std::function<Condition()> condition;
  std::function<bool()> is_listening;                            // on all ports
  std::function<std::map<std::string, std::string>()> settings;  // that must match on all nodes
  std::function<std::map<std::string, double>()> weights;        // of the hashstate, by label
  /// Is called for a leaving node that does not respond. True: nothing needs it any more, so it was stopped.
  std::function<bool(const std::string& label)> may_be_gone;
};

/// The agents that report to this node, by name.
std::vector<AgentSeen> agents_seen(const StatusDeps& deps);

void add_status_routes(http::Router& router, const StatusDeps& deps);

}  // namespace kraken::health
