#pragma once
// The cluster-wide lease on backup operations. It expires in replicated time, and its holder gives up well before.
// A node runs one such operation at a time, so a lease in its own name is left over from an earlier one.

#include "src/node/backup/state.h"

namespace kraken::backup {

inline constexpr Duration kLeaseRenewal = std::chrono::seconds(4);
/// The holder stops after this long without a renewal.
inline constexpr Duration kLeaseSafeFor = std::chrono::seconds(20);

/// Waits for the lease of a dead node to expire. kConflict: its holder is alive.
net::Task<> acquire_lease(metadata::Client& metadata, Lease lease);
/// kConflict: the lease was lost or cancelled.
net::Task<> renew_lease(metadata::Client& metadata, std::string node);
net::Task<> drop_expired_lease(metadata::Client& metadata);

}  // namespace kraken::backup
