#pragma once
// Waiting for a tag to come from its upstream. A tag read gives up after three seconds and reports every failure as an
// outage, while a hub's clients wait longer and need to know the cause. Threads: any loop.

#include "src/core/names.h"
#include "src/net/task.h"

namespace kraken::http {
class Router;
}

namespace kraken::hub {

enum class ImportState : std::uint8_t { kReady, kRunning, kNoRepository, kNoRevision, kGated };

class Imports {
 public:
  virtual ~Imports() = default;
  /// Begins the import unless the cluster has the tag, and waits for about a second. `spelling` is the repository in
  /// the client's letter case, which some mirrors require.
  virtual net::Task<ImportState> poll(QualifiedTag name, std::string spelling) = 0;
};

/// Serves `poll` to agents and other nodes. `imports` outlives the server.
void add_imports_route(http::Router& router, Imports& imports);
std::string poll_target(const QualifiedTag& name, const std::string& spelling);
/// kUnsupported: the node runs an earlier release.
Result<ImportState> parse_poll(int status, std::string_view body);

}  // namespace kraken::hub
