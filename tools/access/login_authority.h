#pragma once
// The CA for a `kraken login` that names none. Blocks. Threads: main.

#include <string>

#include "tools/caller.h"

namespace kraken::tools {

/// The CA file that verifies the node, or "" for the system's CAs. If this host trusts none that does, the node's own
/// CA is saved beside the logins, once `join_token` or the user at the terminal has confirmed its fingerprint. Sends no
/// credentials.
Result<std::string> find_login_authority(Caller& caller, const Target& node, const std::string& join_token);

/// Deletes the saved CAs that no login uses.
void forget_unused_authorities();

}  // namespace kraken::tools
