#pragma once
// Starts a job on a node and follows its output. Threads: main's alone.

#include <functional>
#include <nlohmann/json_fwd.hpp>

#include "tools/admin_session.h"

namespace kraken::tools {

/// Passes each JSON line to `each`, up to the one with the key `end`. Reconnects for a minute
/// after a lost connection. Ctrl-C cancels the job.
Result<> follow_job(const AdminSession& cluster, const api::Call<api::JobOutput>& start, const std::string& end,
                    const std::function<void(const nlohmann::ordered_json&)>& each);

}  // namespace kraken::tools
