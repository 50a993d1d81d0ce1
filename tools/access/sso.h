#pragma once
// Single sign-on by the device authorization grant (RFC 8628). Blocks. Threads: main's alone.

#include "tools/credentials.h"

namespace kraken::tools {

/// Shows a code, and waits until the user has confirmed it. `settings` is a node's response to GET /sso.
Result<> sign_on(Login& login, const std::string& settings);
/// Renews and saves a single sign-on that is about to expire. Leaves other logins alone.
Result<> refresh(Login& login);

}  // namespace kraken::tools
