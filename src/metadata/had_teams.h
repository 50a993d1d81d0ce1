#pragma once
// Whether a cluster has had team administrators, which decides what `admin` on a pattern in the configuration allows.
// Threads: any.

#include <cstdint>

namespace kraken::metadata {

/// From the cluster version, and whether the setting kHadTeams exists or is about to be written.
constexpr bool had_teams(std::uint32_t version, bool is_recorded) { return is_recorded || version == 5; }

}  // namespace kraken::metadata
