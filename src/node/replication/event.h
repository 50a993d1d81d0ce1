#pragma once
// What endpoints are told, as docker's registry sends it. Threads: pure functions.

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/clock.h"
#include "src/core/pull.h"

namespace kraken::remotes {

inline constexpr std::string_view kEventsMediaType = "application/vnd.docker.distribution.events.v2+json";

enum class Action : std::uint8_t { kPush, kPull, kDelete };
/// "push", as `ignore` of an endpoint has it.
std::string_view name(Action action);

struct Event {
  std::string id;  // the same for each repeat
  WallTime happened;
  Action action = Action::kPush;
  Repository repository;
  std::optional<TagName> tag;
  Digest digest;
  std::optional<std::string> media_type;  // none: it is not known, nor is the size
  std::uint64_t size = 0;
  RequestInfo request = {};
};

/// What follows the endpoint in a task's target (docs/formats/metadata.md).
std::string encode_request(const RequestInfo& request);
RequestInfo decode_request(std::string_view target);

/// The body of a request with these. `address`: of this node's registry, as a URL begins.
std::string envelope_of(std::span<const Event> events, const std::string& address);

}  // namespace kraken::remotes
