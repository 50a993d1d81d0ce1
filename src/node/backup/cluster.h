#pragma once
// The parts of a node that backup operations use. They outlive the Service.

#include <functional>

#include "config/config.h"
#include "src/api/messages/fleet.h"
#include "src/net/task.h"
#include "src/node/backup/records.h"
#include "src/node/catalog/catalog.h"
#include "src/node/peers/nodes.h"
#include "src/registry/content/store.h"

namespace kraken {
// clang-format off
namespace backend { class Backends; }
namespace blobs { class HashScrubber; class Service; }
namespace group { class Node; }
namespace http { class Client; }
namespace kv { class Store; }
namespace metadata { class Client; }
namespace jobs { class Run; class Runner; }
namespace peers { class Nodes; }
namespace replication { class Comparison; class Replication; }
namespace upkeep { class Retention; }
// clang-format on
}  // namespace kraken

namespace kraken::backup {

using api::AgentAddress;

struct Cluster {
  const config::NodeConfig& config;
  std::string label;  // of this node
  std::string name;   // in its certificates
  metadata::Client& metadata;
  catalog::Catalog& catalog;
  group::Node& groups;
  const kv::Store& store;
  blobs::Service& blobs;
  const content::Store& content;
  blobs::HashScrubber& scrubber;
  const backend::Backends* backends;  // null without any
  replication::Replication& replication;
  replication::Comparison& comparison;
  const upkeep::Retention& retention;
  jobs::Runner& runner;
  http::Client& internal;  // to agents, and to this node's own ports
  http::Client& external;
  const peers::Nodes& nodes;
  std::function<net::Task<>(Digest, std::string backend)> write_back;
};

}  // namespace kraken::backup
