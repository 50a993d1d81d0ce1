#pragma once
// POST /access/secret: an agent asks whether its client's pull secret may read a repository. Threads: plain values.

#include "http/headers.h"
#include "src/base/message.h"
#include "src/core/names.h"

namespace kraken::access {

struct SecretReview {
  Repository repository{};
  std::string object{};  // see object_read_by
  std::string secret{};  // the Authorization header
  bool names_upstream = false;
  bool names_other_registry = false;  // to which the secret then belongs
  void fields(this auto& s, auto each) {
    KR_REQUIRED(repository, object) KR_SPARSE(secret, names_upstream, names_other_registry)
  }
};

struct SecretVerdict {
  static constexpr int kNotNeeded = 0;  // the cluster's own rules apply

  int status = kNotNeeded;  // or 200, or the status for the client
  std::string challenge{}, message{};
  std::int64_t outage_s = 0;  // how long it may be reused while nothing can confirm it
  void fields(this auto& s, auto each) { KR_REQUIRED(status) KR_SPARSE(challenge, message, outage_s) }
};

/// What a request for a repository reads, as "manifests/REFERENCE" or "blobs/DIGEST". Empty for anything else.
inline std::string object_read_by(const http::RequestHead& head) {
  const std::string& name = head.params.front();
  if (head.params.size() == 1) return name.contains(':') ? "manifests/" + name.substr(name.find(':') + 1) : "";
  const std::string_view route = std::string_view(head.path).substr(0, head.path.rfind('/', head.path.size() - 2));
  const bool is_blob = route.ends_with("/blobs") || route.contains("/namespace/");
  return (is_blob ? "blobs/" : "manifests/") + head.params[1];
}

}  // namespace kraken::access
