#pragma once
// Approved pull secrets, with which nodes fetch private images. They exist only in memory. Threads: any loop.

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "src/base/clock.h"
#include "src/base/ttl_cache.h"
#include "src/net/task.h"

namespace kraken::backend {

/// A repository is named as "HOST:PORT/NAME", so a secret returns only to the registry that approved it. A secret is
/// the value of an Authorization header; an empty one says that the repository is public.
class LentSecrets {
 public:
  using Secrets = std::vector<std::string>;
  static constexpr std::chrono::hours kLentFor{1};  // a large layer may have to resume

  void lend(const std::string& repository, const std::string& secret);
  /// The registry has rejected it.
  void drop(const std::string& repository, const std::string& secret);
  /// The most recent few, newest first.
  Secrets of(const std::string& repository) const;
  /// Until when further requests will be authorized, if all secrets are tokens. An opaque one may expire at any time.
  std::optional<WallTime> valid_until(const std::string& repository) const;

  /// Those of the other nodes. Set before the first request.
  std::function<net::Task<Secrets>(std::string repository)> borrow;
  /// Hears of `drop`. Set before the first request.
  std::function<void(const std::string& repository, const std::string& secret)> on_rejected;

 private:
  struct Entry {
    Secrets secrets;
    WallTime until;
    auto owned() const { return std::tie(secrets); }
  };
  std::mutex mutex_;  // held while an entry is changed
  TtlCache<Entry> entries_{CacheKind::kLentSecrets};
};

}  // namespace kraken::backend
