#pragma once
// What endpoints are told, as docker's registry sends it. Threads: pure functions.

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/clock.h"
#include "src/core/pull.h"

namespace kraken::replication {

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

/// Both as others can reach them.
struct Sender {
  std::string registry;  // as a URL begins: "https://registry.example.com"
  std::string node;      // HOST:PORT
};
/// Prefers the first of `names` (registry.names) that is not local to this node's own address.
Sender sender_of(const std::vector<std::string>& names, const std::string& host, std::uint16_t port, bool has_tls);

/// What follows the endpoint in a task's target (docs/formats/metadata.md).
std::string encode_request(const RequestInfo& request);
RequestInfo decode_request(std::string_view target);

/// The body of a request with these.
std::string envelope_of(std::span<const Event> events, const Sender& sender);

}  // namespace kraken::replication
