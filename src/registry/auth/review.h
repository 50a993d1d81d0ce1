#pragma once
// What agents and nodes exchange about access. Agents hold no users or rules: like the kubelet with a
// SubjectAccessReview, they ask a node about each request. Messages are JSON, unknown fields are ignored, and `decode`
// fails with kInvalidArgument. Threads: plain values.

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "http/headers.h"
#include "src/net/trust.h"

namespace kraken::access {

/// POST /access/review: a request that the agent received.
struct Review {
  http::RequestHead head;        // of which the node gets what affects its decision or its audit log
  std::string certificate = {};  // the client's chain in PEM
  std::string form = {};         // the body of POST /token
  bool is_local = false;         // from an account of the agent's host, which may pull from public upstreams

  std::string encode() const;
  static Result<Review> decode(std::string_view text);
};

struct ReviewResult {
  std::optional<http::Answer> response = std::nullopt;  // a denial or a token; none: the agent serves the request
  std::vector<std::string> listable = {};               // for the catalog: repository patterns

  std::string encode() const;
  static Result<ReviewResult> decode(std::string_view text);
};

/// POST /access/trust: the request is the SHA-256 of the agent's copy, and the response is empty if that is current.
struct TrustUpdate {
  net::Revocations revocations;
  std::set<std::string> nodes;

  std::string encode() const;
  static Result<TrustUpdate> decode(std::string_view text);
};

}  // namespace kraken::access
