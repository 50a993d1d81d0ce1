#pragma once
// What a node answers in JSON. Threads: main's alone.

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "tools/caller.h"

namespace kraken::tools {

/// A whole answer, which is an object. Another status than 200 is an error: what it said, `what` before it.
Result<nlohmann::ordered_json> call_for_object(Caller& caller, http::ClientRequest request, std::string_view what);

}  // namespace kraken::tools
