#pragma once
// Who sent a request, and what that caller may do. Threads: pure functions.

#include "http/headers.h"
#include "src/base/error.h"
#include "src/core/request_info.h"

namespace kraken::http {

/// The user's name, or the subject of another kind of caller. Empty if authentication is disabled.
std::string actor_of(const Operation& head);
bool may(const Operation& head, Verb verb, std::string_view repository);
/// kDenied unless the caller administers the repository, or all that match the pattern.
Result<> check_admin(const Operation& head, std::string_view repositories);
RequestInfo info_of(const RequestHead& head, TagAction action = TagAction::kUnknown);

}  // namespace kraken::http
