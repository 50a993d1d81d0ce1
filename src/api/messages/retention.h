#pragma once
// A retention rule as the cluster stores and lists it. Threads: a plain value.

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "config/retention.h"
#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken::upkeep {

/// Zero stands for a setting that is absent.
struct RetainedTags {
  std::string tags{};
  std::uint64_t newest = 0, pushed_within_s = 0, pulled_within_s = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(tags) KR_SPARSE(newest, pushed_within_s, pulled_within_s) }
  friend bool operator==(const RetainedTags&, const RetainedTags&) = default;
};

/// Likewise.
struct StoredRetention {
  std::string repositories{}, by{};
  WallTime at{};
  std::string tags{};  // a regular expression; empty: no tag is deleted
  std::uint64_t newest = 0, pushed_within_s = 0, pulled_within_s = 0, untagged_s = 0;
  std::vector<RetainedTags> more{};  // for the tags that `tags` does not match
  std::string source{};              // only in listings

  /// Rounds periods up to seconds. REQUIRES: the rule has one pattern.
  static StoredRetention of(const config::RetentionRule& rule, std::string by, WallTime at);
  /// The first and `more`.
  std::vector<RetainedTags> all_tags() const;
  config::RetentionRule rule() const;
  bool deletes_like(const StoredRetention& other) const {
    const auto terms = [](const StoredRetention& one) {
      return std::tie(one.repositories, one.tags, one.newest, one.pushed_within_s, one.pulled_within_s, one.untagged_s,
                      one.more);
    };
    return terms(*this) == terms(other);
  }
  void fields(this auto& s, auto each) {
    KR_REQUIRED(repositories, by, at)
    KR_SPARSE(tags, newest, pushed_within_s, pulled_within_s, untagged_s, more, source)
  }
};

struct StoredRetentions {
  std::vector<StoredRetention> rules{};
  void fields(this auto& s, auto each) { KR_REQUIRED(rules) }
};

}  // namespace kraken::upkeep
