#pragma once
// The client request behind a push, pull or delete, as webhooks and tag history report it.

#include <cstdint>
#include <string>

namespace kraken {

/// Why a tag changed. Persisted: do not renumber.
enum class TagAction : std::uint8_t {
  kUnknown = 0,
  kPush = 1,
  kDelete = 2,
  kSet = 3,
  kRevert = 4,
  kUndelete = 5,
  kRetention = 6,
  kReplication = 7,
  kImport = 8,   // follows a backend
  kRestore = 9,  // from a backup
};

struct RequestInfo {
  std::string id = {};
  std::string address = {};  // the client's
  std::string host = {};     // the Host header
  std::string method = {};
  std::string user_agent = {};
  std::string actor = {};    // empty: anonymous
  TagAction action = {};     // set unless it is an ordinary push or delete
  std::string subject = {};  // of a pull: the actor as permissions name it
  std::string agent = {};    // of a pull: the name of the host whose agent reports it
  friend bool operator==(const RequestInfo&, const RequestInfo&) = default;
};

}  // namespace kraken
