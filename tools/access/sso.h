#pragma once
// Single sign-on by the device authorization grant (RFC 8628). Blocks. Threads: main's alone.

#include "tools/credentials.h"

namespace kraken::tools {

/// Shows a code, and waits until the user has confirmed it. `settings` is a node's response to GET /sso.
Result<> sign_on(Login& login, const std::string& settings);
/// Has a node verify the login, and returns the subject. An issuer's token is replaced by the node's own credential,
/// which lasts longer.
Result<std::string> exchange(Login& login);
/// A GET with the login, at its address. `unsupported` explains a 404.
Result<std::string> get_as(const Login& login, std::string target, const char* unsupported);
/// Renews and saves a single sign-on that is about to expire. Leaves other logins alone.
Result<> refresh(Login& login);

}  // namespace kraken::tools
