#pragma once
// What every part of a node uses: its configuration, threads, certificates, access control and HTTP clients.

#include <atomic>
#include <memory>
#include <string>

#include "config/load.h"
#include "http/client.h"
#include "src/net/certificates.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/own_address.h"
#include "src/net/workers.h"
#include "src/node/access/founding/renewal.h"
#include "src/node/access/gate.h"
#include "src/node/metadata/settings.h"
#include "src/node/replication/conflicts.h"
#include "storage/backend/backends.h"
#include "storage/backend/health_probe.h"
#include "storage/backend/upstream_watch.h"

namespace kraken::node {

class Runtime {
 public:
  explicit Runtime(config::NodeConfig configuration) : config(std::move(configuration)) {}
  Result<> open();
  void reload(const config::NodeConfig& changed);
  void read_certificates();
  /// Logs the CA's fingerprint, and notes the CA in the metadata directory, which must exist.
  void record_authority() const;
  /// On the first node of a cluster with logins and generated certificates. Tries until it succeeds or is cancelled.
  net::Task<> ensure_administrator(metadata::Settings settings) const;

  const config::NodeConfig config;  // as it was at startup
  const MonotonicTime started = system_clock().monotonic();
  std::string label;
  net::Workers workers;  // outlives the loops, whose pending work may own a scope
  std::unique_ptr<net::Loops> loops;
  net::Loop* jobs_loop = nullptr;  // shared by the background jobs that call each other
  std::unique_ptr<net::FilePool> pool;
  std::unique_ptr<access::Renewal> renewal;  // null unless the certificates are generated
  std::shared_ptr<net::Certificates> certificates;
  std::shared_ptr<access::Gate> gate;    // null without authentication
  std::atomic<bool> checks_peers{true};  // p2p.access
  std::unique_ptr<net::OwnAddress> own_address;
  std::unique_ptr<net::WorkerScope> watching;  // for the workers of parts that have no scope of their own
  std::unique_ptr<http::Client> client;        // for other nodes

 private:
  Result<> check_identity() const;
  void set_peer_access(const config::NodeConfig& from);
};

/// What a node contacts outside its cluster: its backends, and the client that remotes and webhooks also use.
struct ExternalServices {
  explicit ExternalServices(Runtime& runtime);

  std::unique_ptr<http::Client> client;
  std::unique_ptr<backend::Backends> backends;  // Even an empty one can get a mirror by a reload.
  std::unique_ptr<backend::HealthProbe> backend_health;
  std::unique_ptr<backend::UpstreamWatch> upstreams;
  replication::Conflicts conflicts;
};

}  // namespace kraken::node
