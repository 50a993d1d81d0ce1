#pragma once
// What this host says in a handshake. Internal to src/p2p. Threads: the scheduler's loop.

#include "src/p2p/context.h"
#include "src/p2p/session.h"
#include "src/p2p/wire.h"

namespace kraken::p2p {

/// TLS handshakes are spread over all loops.
net::Loop& loop_for_handshake(const Context& context);
/// Without what belongs to a session.
Handshake handshake_for(const SchedulerOptions& options, const Digest& name);
Handshake handshake_of(const SchedulerOptions& options, const Session& session, const Wire& wire, bool is_dialler);

}  // namespace kraken::p2p
