#pragma once
// What the commands for users and permissions share. Threads: main's alone.

#include "src/api/teams.h"
#include "tools/admin_session.h"

namespace kraken::tools {

/// Its value is the line `done`, but only if the change has reached all nodes.
Outcome change_rights(const std::string& host, api::Call<api::Saved> change, const std::string& done);
/// This is the second half of change_rights.
Outcome saved_rights(const api::Saved& saved, const std::string& done);

}  // namespace kraken::tools
