#pragma once
// POST /access/secret: an agent asks whether its client's pull secret may read a repository. Threads: plain values.

#include "http/headers.h"
#include "src/base/message.h"
#include "src/core/names.h"

namespace kraken::access {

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

/// What a request for a repository reads, as "manifests/REFERENCE" or "blobs/DIGEST". Empty for anything else.
inline std::string upstream_object(const http::Operation& operation) {
  return operation.object.empty() ? "" : (operation.route.names_blob() ? "blobs/" : "manifests/") + operation.object;
}

}  // namespace kraken::access
