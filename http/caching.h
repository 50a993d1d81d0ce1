#pragma once
// What a cache in front of a server may keep. Threads: pure functions.

#include "http/headers.h"

namespace kraken::http {

/// Keeps shared caches from storing the response. Its other directives stay, for the client's own cache.
void mark_private(Headers& headers);
/// For bytes that may turn out to be wrong, which a cache would go on serving.
void mark_unverified(Headers& headers);

}  // namespace kraken::http
