#pragma once
// Who is told of pushes, deletes and pulls (docs/guides/webhooks.md), and of which. Threads: any; constant.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "config/notifications.h"
#include "src/core/pattern_index.h"
#include "src/core/pull.h"
#include "src/node/catalog/policy.h"
#include "src/node/policy/snapshot.h"
#include "src/node/replication/event.h"

namespace kraken::replication {

struct Endpoint {
  config::NotifiedEndpoint settings;  // The name of a document's webhook is "DOCUMENT:NAME" here.
  std::string problem = {};           // why nothing can be sent; its events wait meanwhile

  /// As tasks name it.
  std::string target() const { return std::string(metadata::state::kNotified) + settings.name; }
  bool hears(Action action) const;
  /// Whether it hears of manifests of this type.
  bool hears_of(std::string_view media_type) const;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};
using EndpointPtr = std::shared_ptr<const Endpoint>;

class Endpoints {
 public:
  /// Leaves out the webhooks of teams whose hosts are not listed.
  static Endpoints from(const policy::Snapshot& snapshot);

  bool empty() const { return by_target_.empty(); }
  bool wants_pulls() const { return wants_pulls_; }
  /// Null if there is none.
  EndpointPtr find(std::string_view target) const;
  /// Events that wait must not reach an endpoint whose name has since been given to another team.
  bool covers(const EndpointPtr& endpoint, const Repository& repository) const;
  /// Those that hear of it.
  std::vector<EndpointPtr> of(const Pull& pull) const;
  /// The targets of those that hear of it, each with the request that made the change.
  std::vector<std::string> of(const catalog::Change& change) const;

 private:
  PatternIndex<EndpointPtr> by_repository_;
  std::map<std::string, EndpointPtr, std::less<>> by_target_;
  bool wants_pulls_ = false;
};

}  // namespace kraken::replication
