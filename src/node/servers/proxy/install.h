#pragma once
// GET /install: packaging/install_agent.sh, filled in for this cluster. GET /install/package: the package that it
// installs. Both are public, and a cluster with TLS serves the script only over TLS. The configuration pins the package
// by digest, so permission to push to its repository is not permission to run code on new hosts.

#include <functional>
#include <string>
#include <vector>

#include "config/config.h"
#include "src/registry/content/store.h"

namespace kraken::http {
class Router;
}

namespace kraken::net {
class Certificates;
}

namespace kraken::proxy {

struct Installer {
  const config::NodeConfig* config = nullptr;
  std::vector<std::string> nodes = {};
  std::string ca = {};  // PEM; empty without TLS
  Digest package = {};
  std::vector<std::string> defaults = {};  // NAME=value
};

/// The curl command that prints the script of the node at `host`. A new host lacks the CA, so it pins the node's key.
std::string fetch_command(const config::NodeConfig& config, const std::string& host,
                          const net::Certificates& certificates);

/// `store` outlives the router. `installer` is called for each request, on any loop.
void add_install_routes(http::Router& router, const content::Store& store,
                        const std::function<Result<Installer>()>& installer);

}  // namespace kraken::proxy
