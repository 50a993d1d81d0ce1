#pragma once
// Describes a request for webhooks and tag history. Threads: pure functions.

#include "http/headers.h"
#include "src/core/request_info.h"

namespace kraken::http {

/// The user's name, or the subject of another kind of caller. Empty if authentication is disabled.
std::string actor_of(const RequestHead& head);
RequestInfo info_of(const RequestHead& head, TagAction action = TagAction::kUnknown);

}  // namespace kraken::http
