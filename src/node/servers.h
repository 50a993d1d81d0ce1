#pragma once
// A node's HTTP servers, the handlers of their routes, and its rules. Each route's declaration (src/api) says which
// ports have it.

#include <memory>
#include <mutex>
#include <string>

#include "http/client_outcomes.h"
#include "http/own_names.h"
#include "http/seats.h"
#include "http/server.h"
#include "src/node/access/founding/exchange.h"
#include "src/node/access/joining.h"
#include "src/node/health.h"
#include "src/node/peers/agents.h"
#include "src/node/peers/pause_relay.h"
#include "src/node/preheat/routes.h"
#include "src/node/servers/console/rates.h"
#include "src/node/servers/proxy/install.h"
#include "src/node/servers/proxy/mirrors.h"
#include "src/node/swarm.h"
#include "src/node/teams/routes.h"

namespace kraken::node {

class Servers {
 public:
  Servers(Runtime& runtime, peers::Membership& membership, ExternalServices& external, Metadata& metadata,
          Storage& storage, BackgroundJobs& jobs, Swarm& swarm, Health& health)
      : runtime_(runtime),
        membership_(membership),
        external_(external),
        metadata_(metadata),
        storage_(storage),
        jobs_(jobs),
        swarm_(swarm),
        health_(health) {}
  Result<> open();
  /// The admin port opens first and closes last, so that it can report on startup and shutdown.
  Result<> start_admin();
  Result<> start();
  /// Gives running requests http.drain to finish.
  void stop();
  void stop_admin();
  void reload(const config::NodeConfig& config);
  const health::StatusDeps& status() const { return status_; }

 private:
  http::Seats::Deps seat_deps();
  void make_servers();
  void list_names(const config::NodeConfig& config);
  void add_admin_routes(http::Router& router);
  void add_role_routes(http::Router& router);
  http::Rules rules(http::Ports ports);
  Result<proxy::Installer> installer() const;
  std::string install_command() const;

  Runtime& runtime_;
  peers::Membership& membership_;
  ExternalServices& external_;
  Metadata& metadata_;
  Storage& storage_;
  BackgroundJobs& jobs_;
  Swarm& swarm_;
  Health& health_;
  const config::NodeConfig& config_ = runtime_.config;
  http::OwnNames names_{*runtime_.certificates, {config_.node.host}};
  http::Seats seats_{seat_deps()};
  const http::Limits http_limits_ = http::limits_of(config_.http, &seats_);  // one body budget for all ports
  mutable std::mutex install_mutex_;
  config::NodeConfig::Install install_ = config_.install;
  std::unique_ptr<access::Joining> joining_;
  std::unique_ptr<access::KeysExchange> keys_exchange_;
  console::RateHistory rates_;
  std::unique_ptr<proxy::Mirrors> mirrors_;
  std::unique_ptr<preheat::Service> preheat_;
  http::ClientOutcomes outcomes_;
  std::unique_ptr<peers::PauseRelay> pause_relay_;
  const peers::Agents agents_{
      {.nodes = metadata_.nodes, .client = *runtime_.client, .own = [this] { return swarm_.inventory.own(); }}};
  health::StatusDeps status_;
  std::unique_ptr<teams::Context> teams_;
  std::unique_ptr<http::Server> admin_server_;
  std::unique_ptr<http::Server> proxy_server_;
  std::unique_ptr<http::Server> origin_server_;
  std::unique_ptr<http::Server> tracker_server_;
  std::unique_ptr<http::Server> build_index_server_;
};

}  // namespace kraken::node
