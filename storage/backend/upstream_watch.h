#pragma once
// Checks each upstream registry at startup and after a failed request. Runtimes fall back without a word, so nobody
// else would notice an upstream that cannot be used. Threads: the worker on one loop, problems() from any.

#include <map>
#include <mutex>
#include <string>

#include "src/net/workers.h"
#include "storage/backend/backend.h"

namespace kraken::backend {

class Backends;
struct Place;

class UpstreamWatch {
 public:
  /// `backends` outlives it.
  explicit UpstreamWatch(const Backends& backends) : backends_(backends) {}

  net::Worker watch();
  /// A sentence by the backend's name. It stays until a check or another request succeeds.
  std::map<std::string, std::string> problems() const;

 private:
  struct Watched {
    Backend::Requests seen;
    MonotonicTime check_at{};
    Duration pause{};
    bool is_due = true;
    std::string problem{};
  };
  net::Task<void> look_at_all();
  net::Task<void> look(const Place& place, Watched& watched);

  const Backends& backends_;
  std::map<const Place*, Watched> watched_;  // only the worker uses it
  mutable std::mutex mutex_;
  std::map<const Place*, Watched> unusable_;
};

}  // namespace kraken::backend
