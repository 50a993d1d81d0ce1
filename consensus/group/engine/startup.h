#pragma once
// The checks and the one write that precede the construction of an Engine.

#include <cstdint>

#include "consensus/group/identity.h"
#include "consensus/group/node.h"

namespace kraken::group {

Result<> validate(const NodeOptions& options);

/// Checks that the store belongs to this node and durably counts one more start. An empty store gets the incarnation
/// `fresh`. `run` is a random ID of this process.
Result<LoadedIdentity> record_start(const NodeOptions& options, kv::Store& store, const Incarnation& fresh,
                                    std::uint64_t run);

}  // namespace kraken::group
