#pragma once
// Revocations as nodes send them to agents. The list is divided into buckets by hash, and an agent that is out of date
// fetches the buckets whose checksums differ. That needs no history, so any node can serve it. Constant once made.

#include "src/registry/auth/review.h"

namespace kraken::access {

class TrustList {
 public:
  static constexpr std::size_t kBuckets = 512;
  static constexpr std::size_t kChecksumBytes = 8;
  /// The response to POST /access/trust in place of a large list.
  static constexpr std::string_view kAskForChanges = R"({"changed":true})";

  explicit TrustList(TrustUpdate all = {});

  const std::string& text() const { return text_; }
  /// SHA-256 of the text.
  const std::string& version() const { return version_; }
  /// The request of POST /access/trust/changes.
  const std::string& checksums() const { return checksums_; }
  /// Its response, with about `entries_max` revocations at most.
  Result<std::string> changes_for(std::string_view checksums, std::size_t entries_max = 20'000) const;

  struct Merged {
    TrustUpdate all;
    bool more = false;
  };
  /// Applies such a response.
  Result<Merged> merge(std::string_view text) const;

 private:
  std::string text_, version_, checksums_;
  std::set<std::string> nodes_;
  std::vector<net::Revocations> buckets_{kBuckets};
};

}  // namespace kraken::access
