#pragma once
// What the hub's API needs from nodes beyond the registry's interfaces. A tag read gives up after three seconds and
// reports every failure as an outage, while a hub's clients wait longer and need to know the cause. Threads: any loop.

#include "http/range.h"
#include "src/api/messages/imports.h"
#include "src/api/route.h"
#include "src/net/task.h"
#include "src/registry/content/permit.h"

namespace kraken::http {
class Router;
}

namespace kraken::hub {

struct ImportRequest {
  QualifiedTag name;
  std::string spelling;          // the repository in the client's letter case, which some mirrors require
  bool takes_reference = false;  // otherwise exactly that tag is imported
};

struct Excerpt {
  std::string bytes;
  bool is_verified = false;
};

class Imports {
 public:
  virtual ~Imports() = default;
  /// Begins the import unless the cluster has the tag, and waits for about a second.
  virtual net::Task<Import> poll(ImportRequest request) = 0;
  /// The hub's JSON about a commit, or with the tag `refs` about the repository's branches, or with kOverview about its
  /// owner. A few minutes old at most, unless the hub is down.
  virtual net::Task<std::string> hub_description(QualifiedTag name) = 0;
  /// A range of at most kHeaderBytesMax, from the cluster or else the hub. Does not fetch the blob.
  virtual net::Task<Excerpt> excerpt(content::Permit permit, Digest digest, http::Range range) = 0;
};

/// Serves them to agents and other nodes. `imports` outlives the server.
void add_imports_routes(http::Router& router, Imports& imports);
api::Call<Import> poll_call(ImportRequest request);

}  // namespace kraken::hub
