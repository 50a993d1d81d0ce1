#pragma once
// Who pulls, according to a request. Threads: pure functions.

#include "http/headers.h"
#include "src/core/pull.h"

namespace kraken::registry {

/// The host is the one in kAgentHeader if an agent sends that, or if the cluster has no logins.
RequestInfo puller_of(const http::RequestHead& head);

}  // namespace kraken::registry
