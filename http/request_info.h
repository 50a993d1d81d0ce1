#pragma once
// Who sent a request, and what that caller may do. Threads: pure functions.

#include "http/headers.h"
#include "src/base/error.h"
#include "src/core/request_info.h"

namespace kraken::http {

/// Names the user for whom a node sends a request to another node.
inline constexpr const char* kUserHeader = "Kraken-For-User";

/// Without authentication, this takes the sender's word for it.
bool is_sent_by_node(const Operation& head);
/// Whose share of a busy server the request uses: a subject's name, or else an address.
std::string_view user_of(const Operation& head);
/// The user's name, or the subject of another kind of caller. Empty if authentication is disabled.
std::string actor_of(const Operation& head);
bool may(const Operation& head, Verb verb, std::string_view repository);
/// kDenied unless the caller administers the repository, or all that match the pattern.
Result<> check_admin(const Operation& head, std::string_view repositories);
RequestInfo info_of(const RequestHead& head, TagAction action = TagAction::kUnknown);

}  // namespace kraken::http
