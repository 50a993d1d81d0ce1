#pragma once
// What agents ask nodes about their clients. src/registry/auth gives these messages their meaning. Threads: plain
// values.

#include <map>
#include <optional>
#include <vector>

#include "src/base/message.h"
#include "src/core/names.h"

namespace kraken::api {

using HeaderMap = std::map<std::string, std::string>;

/// An access::Review as it travels.
struct AccessReview {
  std::string action{}, api{};  // of the route; an agent may omit them
  std::string need{}, verb{};
  std::string address{}, method{}, path{}, query{}, repository{};
  HeaderMap header_lines{};
  std::string certificate{}, form{};
  bool local = false, secure = false;
  void fields(this auto& s, auto each) {
    KR_SPARSE(action)
    KR_ADDED(address) KR_SPARSE(api) KR_ADDED(certificate, form) each("headers", s.header_lines, Presence::kRequired);
    KR_SPARSE(local) KR_ADDED(method, need, path, query, repository, secure, verb)
  }
};

/// An access::ReviewResult as it travels.
struct AccessVerdict {
  bool allowed = false;
  std::vector<std::string> listable{};
  // The response for the client, unless the request is allowed:
  int status = 0;
  HeaderMap header_lines{};
  std::string text{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(allowed)
    if (s.allowed) {
      KR_REQUIRED(listable)
    } else {
      each("body", s.text, Presence::kAdded);
      each("headers", s.header_lines, Presence::kRequired);
      KR_REQUIRED(status)
    }
  }
};

}  // namespace kraken::api

namespace kraken::access {

/// Asks whether a client's pull secret may read a repository.
struct SecretReview {
  Repository repository{};
  std::string object{};  // see upstream_object
  std::string secret{};  // the Authorization header
  bool names_upstream = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, object) KR_SPARSE(secret, names_upstream) }
};

struct SecretVerdict {
  static constexpr int kNotNeeded = 0;  // the cluster's own rules apply

  int status = kNotNeeded;  // or 200, or the status for the client
  std::string challenge{}, message{};
  std::int64_t outage_s = 0;  // how long it may be reused while nothing can confirm it
  void fields(this auto& s, auto each) { KR_REQUIRED(status) KR_SPARSE(challenge, message, outage_s) }
};

}  // namespace kraken::access
