#pragma once
// The client request behind a push, pull or delete, as webhooks report it. Empty for the cluster's own changes.

#include <string>

namespace kraken {

struct RequestInfo {
  std::string id = {};
  std::string address = {};  // the client's
  std::string host = {};     // the Host header
  std::string method = {};
  std::string user_agent = {};
  std::string actor = {};  // empty: anonymous
  friend bool operator==(const RequestInfo&, const RequestInfo&) = default;
};

}  // namespace kraken
