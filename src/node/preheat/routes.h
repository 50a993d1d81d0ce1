#pragma once
// Preheat on a node, and its routes (docs/reference/http-api.md). Threads: handlers run on any loop.

#include <functional>
#include <memory>

#include "http/router.h"
#include "src/node/blobs/service.h"
#include "src/node/jobs/routes.h"
#include "src/node/metadata/settings_follower.h"
#include "src/node/peers/agents.h"
#include "src/node/preheat/fetch.h"
#include "src/node/tracker/agents.h"
#include "src/registry/oci/registry.h"

namespace kraken::preheat {

class Jobs;
class Fleet;
class Coordinator;
class Wakeups;

/// All of it outlives the service.
struct Deps {
  metadata::Client& metadata;
  metadata::SettingsFollower& settings;
  std::function<bool()> leads;  // the system group
  blobs::Service& blobs;
  IsUp is_up;
  catalog::BackendImporter* importer;  // null without backends
  registry::Interfaces images;         // `store` and `aliases`
  const tracker::Agents& agents;
  const peers::Agents& agent_calls;
  const peers::Nodes& nodes;
  /// See Fleet::Silence.
  std::function<Duration(const std::string& label)> silence;
  kraken::jobs::Runner& runner;  // stops first
  net::Workers& workers;
  /// kDenied for an image that needs a pull secret.
  std::function<net::Task<>(Repository, std::string object)> check_public = {};
};

struct Service final : kraken::jobs::ClusterJobs {
  explicit Service(Deps dependencies);
  ~Service() override;
  /// For heartbeat responses: whether some agent has a job.
  bool has_work() const;
  net::Task<std::vector<kraken::jobs::Record>> records() override;
  net::Task<> cancel(std::string id) override;

  const Deps deps;
  const std::unique_ptr<Jobs> jobs;
  const std::unique_ptr<Fleet> fleet;
  const std::unique_ptr<Coordinator> coordinator;
  const std::unique_ptr<Wakeups> wakeups;
};

void add_routes(http::Router& router, Service& service);

}  // namespace kraken::preheat
