#pragma once
// A retention rule that `kraken retention set` has stored in the cluster. Threads: a plain value.

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "config/retention.h"
#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken::tasks {

/// Zero stands for a setting that is absent.
struct StoredRetention {
  std::string repositories{}, by{};
  WallTime at{};
  std::string tags{};  // a regular expression; empty: no tag is deleted
  std::uint64_t newest = 0, pushed_within_s = 0, pulled_within_s = 0, untagged_s = 0;

  config::RetentionRule rule() const;
  bool deletes_like(const StoredRetention& other) const {
    const auto terms = [](const StoredRetention& one) {
      return std::tie(one.repositories, one.tags, one.newest, one.pushed_within_s, one.pulled_within_s, one.untagged_s);
    };
    return terms(*this) == terms(other);
  }
  void fields(this auto& s, auto each) {
    KR_REQUIRED(repositories, by, at) KR_SPARSE(tags, newest, pushed_within_s, pulled_within_s, untagged_s)
  }
};

struct StoredRetentions {
  std::vector<StoredRetention> rules{};
  void fields(this auto& s, auto each) { KR_REQUIRED(rules) }
};

}  // namespace kraken::tasks
