#pragma once
// Long work on blobs that several requests share, and that outlasts their patience.
// Threads: any. Lifetime: the scopes that the work runs on are stopped before this goes.

#include "src/net/single_flight.h"

namespace kraken::blobs {

struct Session;
struct GrowingBlob;
class BackendRanges;

struct RunProgress {
  std::atomic<bool> fills{false};
  std::shared_ptr<Session> upload;        // read once it fills one
  std::shared_ptr<GrowingBlob> growing;   // the same; may be null
  std::shared_ptr<BackendRanges> ranges;  // the same; may be null
  std::atomic<bool> stalled{false};       // see backends/stall_watch.h

  Result<> check_progress(std::string_view name) const {
    if (!stalled) return {};
    return std::unexpected(Error{.code = Code::kDeadlineExceeded,
                                 .detail = fmt::format("{}: the backend request timed out", name),
                                 .blame = Blame::kAccess});
  }
};

class Runs : public net::SingleFlight<std::string, void, RunProgress> {
 public:
  Runs() = default;
  /// `start`, and then its result. kPending: not within `patience`, and it goes on.
  net::Task<void> join(net::Scope& scope, std::string name, Work work, Duration patience);
};
using Run = Runs::Flight;

}  // namespace kraken::blobs
