#pragma once
// What the commands for src/node/teams share. Threads: main's alone.

#include "src/api/messages/teams.h"
#include "src/api/teams.h"
#include "tools/admin_session.h"

namespace kraken::tools {

/// kExitPartial, with a line on standard error for each host, unless there is none.
inline int partial_unless_empty(const teams::Names& hosts, std::string_view what) {
  for (const std::string& host : hosts) fmt::print(stderr, "kraken: {}: {}\n", what, host);
  return hosts.empty() ? kExitOk : kExitPartial;
}

inline int print_applied(const AdminSession& cluster, std::string_view schema, const teams::Applied& applied,
                         std::string_view text) {
  if (!applied.warning.empty()) fmt::print(stderr, "kraken: warning: {}\n", applied.warning);
  cluster.print_message(schema, applied, text);
  return partial_unless_empty(applied.behind, "the change is saved, but not yet applied on");
}

/// The same after a removal, whose warning says that there was nothing to remove.
inline int print_removed(const AdminSession& cluster, std::string_view schema, const teams::Applied& applied,
                         std::string_view text) {
  const int code = print_applied(cluster, schema, applied, applied.warning.empty() ? text : "");
  return applied.warning.empty() ? code : int{kExitNotFound};
}

}  // namespace kraken::tools
