#pragma once
// What the commands for users and permissions share. Threads: main's alone.

#include "src/api/teams.h"
#include "tools/admin_session.h"

namespace kraken::tools {

/// Prints `done` only if it is true on all nodes. Returns the exit code.
int change_rights(const std::string& host, api::Call<api::Saved> change, const std::string& done);
/// Its second half.
int print_saved(const api::Saved& saved, const std::string& done);

/// The list at `key` of a message, as JSON.
std::string json_list(const std::string& message, const char* key);

}  // namespace kraken::tools
