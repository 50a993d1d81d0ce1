#pragma once
// Lane: the way to one remote. So many values at a time, the others in a queue; and while the remote fails, one that
// finds out whether it works again, less and less often. No lane knows of another, so none waits for one. Threads: the
// executor's loop, but for `waiting`. What is passed to the constructor outlives it.

#include <memory>
#include <set>
#include <string>

#include "src/net/event.h"
#include "src/node/replication/remotes.h"
#include "src/node/replication/stock_target.h"
#include "src/node/replication/waiting.h"

namespace kraken::replication {

class Lane {
 public:
  struct Options {
    std::uint32_t running_max = 32;  // Uploads bounds their blobs
    std::uint32_t queued_max = 32;
    Duration soon = std::chrono::seconds(1);         // until a task that found no place looks again
    Duration backoff_min = std::chrono::seconds(1);  // of a remote that fails, doubled with each failure
    Duration backoff_max = std::chrono::seconds(15);
    Duration value_backoff_max = std::chrono::minutes(5);  // of a value that it does not take
    Duration kept_backoff = std::chrono::hours(1);         // where it keeps an old value instead
  };
  Lane(Options options, std::shared_ptr<const Remote> remote, const Content& content, http::Client& client,
       backend::Registry::Options server);
  Lane(const Lane&) = delete;
  Lane& operator=(const Lane&) = delete;

  const Remote& remote() const { return remote_; }
  Target& target() const { return *target_; }
  /// The target, where it speaks stock's protocol; else null.
  StockTarget* stock() { return stock_; }
  Waiting& waiting() { return waiting_; }

  /// How long nothing is to be sent.
  Duration rest() const;
  /// Sends the value when it is its turn, and never two of one tag at the same time: a registry keeps what comes last.
  /// A time: not now, but then. Only kCancelled is an error.
  net::Task<std::optional<Duration>> send(Value value, std::string task);

 private:
  net::Task<Duration> failed(const std::string& task, const Value& value, const Error& error);
  Duration backed_off();
  void works();

  const Options options_;
  const std::shared_ptr<const Remote> owned_;
  const Remote& remote_ = *owned_;
  Server server_;
  metrics::Counter& bytes_;
  metrics::Counter& values_;
  Waiting waiting_;
  std::unique_ptr<Target> target_;
  StockTarget* stock_ = nullptr;
  net::Semaphore places_;
  std::set<std::string> busy_;  // names of values
  std::uint32_t running_ = 0;
  std::uint32_t failures_ = 0;  // in a row
  MonotonicTime until_{};       // nothing is sent before
};

}  // namespace kraken::replication
