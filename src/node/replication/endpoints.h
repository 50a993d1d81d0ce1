#pragma once
// Who is told of pushes, deletes and pulls (docs/guides/webhooks.md), and of which. Threads: any; constant.

#include <string>
#include <vector>

#include "config/notifications.h"
#include "src/core/pull.h"
#include "src/core/repository_pattern.h"
#include "src/node/catalog/policy.h"
#include "src/node/metadata/client.h"
#include "src/node/replication/event.h"

namespace kraken::remotes {

struct Endpoint {
  config::NotifiedEndpoint settings;
  std::vector<RepositoryPattern> repositories;  // none: all

  /// As tasks name it.
  std::string target() const { return std::string(metadata::state::kNotified) + settings.name; }
  bool hears(const catalog::Change& change) const;
  bool hears(const Pull& pull) const;
  /// Whether it hears of manifests of this type.
  bool hears_of(std::string_view media_type) const;

 private:
  bool hears(Action action, const Repository& repository) const;
};

class Endpoints {
 public:
  /// Their patterns were checked when the configuration was read.
  explicit Endpoints(const std::vector<config::NotifiedEndpoint>& settings);

  bool empty() const { return all_.empty(); }
  const std::vector<Endpoint>& all() const { return all_; }
  /// The targets of those that hear of it, each with the request that made the change.
  std::vector<std::string> of(const catalog::Change& change) const;

 private:
  std::vector<Endpoint> all_;
};

}  // namespace kraken::remotes
