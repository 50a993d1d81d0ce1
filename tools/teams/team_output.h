#pragma once
// The outcomes of changes to the settings of teams. Threads: main's alone.

#include "src/api/messages/teams.h"
#include "src/api/teams.h"
#include "tools/admin_session.h"

namespace kraken::tools {

inline constexpr std::string_view kNotAppliedOn = "the change is saved, but not yet applied on: ";

inline Outcome applied_change(const AdminSession& cluster, std::string_view schema, const teams::Applied& applied,
                              std::string text) {
  if (!applied.warning.empty()) fmt::print(stderr, "kraken: warning: {}\n", applied.warning);
  return Outcome(cluster.document(schema, applied, std::move(text))).except_on(applied.behind, kNotAppliedOn);
}

/// The warning of a removal says that there was nothing to remove.
inline Outcome applied_removal(const AdminSession& cluster, std::string_view schema, const teams::Applied& applied,
                               std::string text) {
  if (applied.warning.empty()) return applied_change(cluster, schema, applied, std::move(text));
  return applied_change(cluster, schema, applied, "").exits_with(kExitNotFound);
}

}  // namespace kraken::tools
