#pragma once
// HealthProbe: whether the backends whose entries say `must_ready` answer. They are asked one at a time, all few
// seconds; a node is not ready while one of them is silent or refuses the login. Threads: the worker on one loop,
// not_ready() from any.

#include <mutex>
#include <string>

#include "src/net/workers.h"

namespace kraken::backend {

class Backends;

class HealthProbe {
 public:
  /// `backends` outlives it.
  explicit HealthProbe(const Backends& backends) : backends_(backends) {}
  /// A worker that asks them.
  net::Worker watch();
  /// Which backend is waited for, and why; empty: none.
  std::string not_ready() const;

 private:
  net::Task<void> probe();
  net::Task<std::string> ask_all();

  const Backends& backends_;
  mutable std::mutex mutex_;
  std::string not_ready_;
};

}  // namespace kraken::backend
