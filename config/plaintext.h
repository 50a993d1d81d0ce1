#pragma once
// The one rule for secrets that go to other services: over TLS, to loopback, or with `plaintext: true` in the entry.
// These functions apply it to what the file shows. Clients apply it to what they learn later: a token server, a Redis
// primary, credentials from the environment. Each error continues the entry's name. Threads: pure functions.

#include "config/backends.h"
#include "config/notifications.h"
#include "config/remotes.h"
#include "src/base/error.h"

namespace kraken::config {

Result<> check_plaintext(const Backend& entry);
Result<> check_plaintext(const Remote& remote);
Result<> check_plaintext(const NotifiedEndpoint& endpoint);

}  // namespace kraken::config
