#pragma once
// Runs: long work that several may ask for. It runs once, and whoever asks meanwhile waits for the same one.
// Threads: any. Lifetime: the scopes that the work runs on are stopped before this goes.

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "src/net/event.h"
#include "src/net/scope.h"

namespace kraken::blobs {

struct Session;
struct GrowingBlob;
class BackendRanges;

struct Run {
  net::Event changed;  // one of the flags
  std::atomic<bool> ended{false};
  Result<> result;  // read once ended
  std::atomic<bool> fills{false};
  std::shared_ptr<Session> upload;        // read once it fills one
  std::shared_ptr<GrowingBlob> growing;   // the same; may be null
  std::shared_ptr<BackendRanges> ranges;  // the same; may be null
  std::atomic<bool> stalled{false};       // see stall_watch.h

  Result<> check_progress(std::string_view name) const {
    if (stalled) return fail(Code::kDeadlineExceeded, "{}: the backend request timed out", name);
    return {};
  }
};

class Runs {
 public:
  using Work = std::function<net::Task<void>(std::shared_ptr<Run>)>;

  /// The run of this name; where there is none, `work` is begun on `scope`.
  std::shared_ptr<Run> begin(net::Scope& scope, std::string name, Work work);
  /// Null: there is none.
  std::shared_ptr<Run> find(const std::string& name);
  /// What it ends with. kPending: not within `patience`, and it goes on.
  net::Task<void> join(net::Scope& scope, std::string name, Work work, Duration patience);

 private:
  net::Task<void> run(std::string name, std::shared_ptr<Run> run, Work work);

  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Run>> runs_;
};

}  // namespace kraken::blobs
