#pragma once
// Puts the state of repair and of the scrubbers into the messages of /status and /repair. Threads: any.

#include "src/api/messages/status.h"

namespace kraken::upkeep {
struct RepairStatus;
}

namespace kraken::health {

struct StatusDeps;

RepairWork work_of(const upkeep::RepairStatus& status);
/// This node's share of the repair, and its last scrubs.
RepairStatus repair_status(const StatusDeps& deps);

}  // namespace kraken::health
