#pragma once
// The digests that `kraken block` has taken out of service. Threads: any.

#include <atomic>
#include <map>
#include <mutex>

#include "src/core/digest.h"

namespace kraken {

class BlockList {
 public:
  using Reasons = std::map<std::string, std::string>;  // by digest

  /// With an error, every check fails with it.
  void set(Result<Reasons> reasons) {
    const std::scoped_lock lock(mutex_);
    reasons_ = std::move(reasons);
    is_empty_ = reasons_ && reasons_->empty();
  }

  bool empty() const { return is_empty_; }

  /// kDenied, with the reason.
  Result<> check(const Digest& digest) const {
    if (is_empty_) return {};
    const std::scoped_lock lock(mutex_);
    if (!reasons_) return std::unexpected(reasons_.error());
    const auto found = reasons_->find(digest.str());
    if (found == reasons_->end()) return {};
    return std::unexpected(Error{Code::kDenied, found->first + " is blocked: " + found->second, Refused::kObject});
  }

 private:
  mutable std::mutex mutex_;
  Result<Reasons> reasons_;
  std::atomic<bool> is_empty_ = true;
};

}  // namespace kraken
