#pragma once
// Blobs that were collected leave the backends whose entry says `delete: all` (docs/guides/backends.md).
//
// The cluster knows only its own images. So it deletes only where an object names it as the owner, and it writes that
// object only into a backend that is empty: anywhere else, images of which it knows nothing may need the same layers.
//
// A delete may take effect `late_max` after it began, also one of an earlier leader. So its task stands for that long
// afterwards, and with it the row that keeps everybody from counting on the object (state::PurgeRow).
//
// Threads: the executor's loop alone. Lifetime: the executor is stopped before this and the
// references go.

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "src/base/problems.h"
#include "src/node/upkeep/executor.h"

namespace kraken::backend {
class Backends;
struct Place;
}  // namespace kraken::backend

namespace kraken::upkeep {

class Purge {
 public:
  /// `backends` null: this node has none, and ends such tasks without a delete.
  Purge(Duration late_max, metadata::Client& metadata, const backend::Backends* backends)
      : late_max_(late_max), metadata_(metadata), backends_(backends) {}

  /// Before a blob is written to the backend of that name: if it is empty, it becomes this cluster's.
  net::Task<void> claim(std::string backend);
  /// Tasks of kind kPurge are run by this. REQUIRES: before the executor starts.
  void add_to(Executor& executor);

 private:
  /// The backends that were found not to be this cluster's. Any thread.
  RaisedProblems find_problems() const;
  net::Task<std::optional<Duration>> run(Due due);
  net::Task<void> step(Due due);
  const backend::Place* purged_place(const std::string& name) const;
  net::Task<bool> is_own(const backend::Place& place);
  /// "": it has none.
  static net::Task<std::string> owner_of(const backend::Place& place);

  const Duration late_max_;
  metadata::Client& metadata_;
  const backend::Backends* const backends_;
  mutable std::mutex mutex_;
  std::map<std::string, std::string> objections_;  // by backend, as last found; "": none. By mutex_
  ProblemCheck problems_{[this] { return find_problems(); }};
};

}  // namespace kraken::upkeep
