#pragma once
// Uber Kraken's clients download a whole blob from one node, also while it grows. Only a few may; the others wait.
// Threads: any.

#include <map>
#include <memory>
#include <mutex>

#include "src/core/digest.h"

namespace kraken::origin {

class StreamLimit {
 public:
  /// To be held while all of a growing blob is sent. kPending: too many are.
  Result<std::shared_ptr<const char>> admit(const Digest& digest) {
    constexpr long kStreamsMax = 8;
    const std::scoped_lock lock(mutex_);
    std::erase_if(streams_, [](const auto& entry) { return entry.second.use_count() == 1; });
    const auto& token = streams_.try_emplace(digest, std::make_shared<const char>()).first->second;
    if (token.use_count() > kStreamsMax) return fail(Code::kPending, "{} is still arriving", digest);
    return token;
  }

 private:
  std::mutex mutex_;
  std::map<Digest, std::shared_ptr<const char>> streams_;
};

}  // namespace kraken::origin
