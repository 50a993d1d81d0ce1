#pragma once
// The ring that a node's hashstate describes. Threads: pure functions.

#include "config/config.h"
#include "src/base/error.h"
#include "src/core/ring/ring.h"

namespace kraken::config {

ring::Hash hash_of(const NodeConfig& config);
Result<ring::Ring> ring_of(const NodeConfig& config);

}  // namespace kraken::config
