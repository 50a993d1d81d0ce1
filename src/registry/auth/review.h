#pragma once
// What agents and nodes exchange about access. Agents hold no users or rules: like the kubelet with a
// SubjectAccessReview, they ask a node about each request. Threads: plain values.

#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "http/headers.h"
#include "src/api/messages/access.h"
#include "src/net/trust.h"

namespace kraken::access {

/// POST /access/review: a request that the agent received.
struct Review {
  http::RequestHead head;        // of which the node gets what affects its decision or its audit log
  std::string certificate = {};  // the client's chain in PEM
  std::string form = {};         // the body of POST /token
  bool is_local = false;         // from an account of the agent's host, which may pull from public upstreams

  api::AccessReview message() const;
  static Review of(api::AccessReview message);
};

struct ReviewResult {
  std::optional<http::Answer> response = std::nullopt;  // a denial or a token; none: the agent serves the request
  std::vector<std::string> listable = {};               // for the catalog: repository patterns

  api::AccessVerdict message() const;
  static ReviewResult of(api::AccessVerdict message);
  auto owned() const { return std::tie(response, listable); }
};

/// POST /access/trust: the request is the SHA-256 of the agent's copy, and the response is empty if that is current.
struct TrustUpdate {
  net::Revocations revocations;
  std::set<std::string> nodes;
  /// The order matters, because nodes and agents compare checksums of the text.
  void fields(this auto& s, auto each) {
    each("keys", s.revocations.keys, Presence::kRequired);
    each("names", s.revocations.names, Presence::kRequired);
    KR_REQUIRED(nodes)
  }
};

}  // namespace kraken::access
