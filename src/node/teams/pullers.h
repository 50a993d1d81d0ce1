#pragma once
// What `kraken where` and `kraken explain pull` share: the image that a request names, and the hosts that pulled it.
// Threads: any loop. The context and the request outlive each call.

#include <functional>

#include "src/node/catalog/lookup.h"
#include "src/node/teams/routes.h"

namespace kraken::teams {

/// `text` is REPOSITORY:TAG or REPOSITORY@DIGEST. kDenied unless the caller administers the repository. A tag is read
/// as a pull would if `asks_upstream`.
net::Task<metadata::state::NamedManifest> named_image(Context& context, const http::RequestHead& head, std::string text,
                                                      bool asks_upstream);

struct Pullers {
  std::vector<HostPull> pulls = {};  // one per host and repository, newest first; without a state
  Names incomplete = {};
  health::Fleet fleet = {};  // all running agents
};
/// Includes the pulls that nodes have not written yet. A node that is known to be silent is not waited for.
net::Task<Pullers> pullers_of(Context& context, std::vector<Digest> manifests,
                              std::function<bool(const Repository&)> counts);

/// Finds the running agent on the host of a pull.
class AgentFinder {
 public:
  /// `agents` outlives it.
  explicit AgentFinder(const std::vector<health::FleetAgent>& agents);
  /// Null if there is none.
  const health::FleetAgent* of(const HostPull& pull) const;
  /// Each once, in the order of the pulls.
  std::vector<health::FleetAgent> of(const std::vector<HostPull>& pulls) const;

 private:
  std::multimap<std::string_view, const health::FleetAgent*> by_address_;
};

/// The answer to api::Teams::write_pulls.
net::Task<Applied> write_own_pulls(Context& context);

}  // namespace kraken::teams
