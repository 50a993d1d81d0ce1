#pragma once
// Which registries this cluster answers for: its own names and its upstreams. Threads: any.

#include <functional>
#include <mutex>
#include <set>

#include "http/rules.h"
#include "src/api/messages/names.h"
#include "src/node/policy/snapshot.h"
#include "src/registry/oci/registry.h"
#include "storage/backend/backends.h"

namespace kraken::proxy {

class Mirrors final : public registry::Mirrors {
 public:
  /// `backends` outlives this. `own_hosts` gives the hosts of the ring and of the certificates.
  Mirrors(backend::Backends& backends, const config::NodeConfig& config,
          std::function<std::vector<std::string>()> own_hosts);

  /// Takes the settings, but not their mirrors. Blocks.
  void reload(config::NodeConfig::Registry settings);
  /// Takes the mirrors of the policy. One that lacks its secret is left out, so that it locks no account. Blocks.
  void set_mirrors(const policy::Snapshot& snapshot);
  net::Task<std::optional<Repository>> find(std::string host, Repository repository) override;
  /// Of HOST/REPOSITORY, with any tag, digest or wildcards. As it is, unless HOST is an upstream or this cluster.
  std::string stored_name(const std::string& name) const;
  /// Refuses uploads, manifests and tags under the name of an upstream, unless an administrator loads an image.
  http::Rule push_rule() const;
  /// The JSON of GET /registries (docs/reference/http-api.md).
  api::MirroredRegistries describe() const;

 private:
  void take(config::NodeConfig::Registry settings);  // It requires changing_.
  std::set<std::string> own_names(const config::NodeConfig::Registry& settings) const;
  bool rejects_unknown() const;  // It requires mutex_.

  backend::Backends& backends_;
  const config::NodeConfig::Proxy ports_;
  const std::function<std::vector<std::string>()> own_hosts_;
  std::mutex changing_;
  mutable std::mutex mutex_;
  config::NodeConfig::Registry settings_;  // Writing it takes both mutexes, and reading one.
};

void add_registries_route(http::Router& router, const Mirrors& mirrors);

}  // namespace kraken::proxy
