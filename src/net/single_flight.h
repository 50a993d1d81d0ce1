#pragma once
// Runs work once for everybody who needs the same key at the same time. Results are not cached.
//
// Cancelling one caller never fails another. Beyond `flights_max` keys, new work fails with kOverloaded.
// Threads: any loop. Lifetime: outlives its work.

#include <map>
#include <mutex>
#include <variant>

#include "src/net/event.h"
#include "src/net/scope.h"

namespace kraken::net {

/// `Progress` is what the work shares with its waiters before it ends.
template <class Key, class Value = void, class Progress = std::monostate>
class SingleFlight {
 public:
  struct Flight : Progress {
    Event changed;  // it has ended, or the work has changed its Progress
    std::atomic<bool> ended{false};
    Result<Value> result = std::unexpected(Error{});  // read once ended

    /// Until it has ended. kDeadlineExceeded, kCancelled.
    Task<void> wait(Duration timeout = std::chrono::hours(1)) {
      const MonotonicTime deadline = system_clock().monotonic() + timeout;
      for (std::uint64_t seen = changed.version(); !ended; seen = changed.version())
        KR_CO_CHECK(co_await changed.wait(seen, deadline - system_clock().monotonic()));
      co_return Result<>();
    }
  };
  using FlightPtr = std::shared_ptr<Flight>;
  using Work = std::function<Task<Value>(FlightPtr)>;

  explicit SingleFlight(std::size_t flights_max = 16'384) : flights_max_(flights_max) {}

  /// The first caller runs its `work`. If that caller is cancelled, the next one runs its own.
  Task<Value> run(Key key, Task<Value> work) {
    for (;;) {
      const auto [flight, is_new] = join(key, std::make_shared<Flight>());
      if (is_new) end(key, *flight, co_await std::exchange(work, {}));
      KR_CO_CHECK(co_await flight->wait());
      if (is_new || flight->result || flight->result.error().code != Code::kCancelled) co_return flight->result;
    }
  }

  /// The key's flight. If there is none, it is `fresh`, and `work` runs on `scope` whether or not anybody waits.
  FlightPtr start(Scope& scope, Key key, Work work, FlightPtr fresh = std::make_shared<Flight>()) {
    auto [flight, is_new] = join(key, std::move(fresh));
    if (is_new) scope.spawn("net.single_flight", run_detached(std::move(key), flight, std::move(work)));
    return flight;
  }

  /// Null: nothing runs for this key.
  FlightPtr find(const Key& key) const {
    const std::scoped_lock lock(mutex_);
    const auto found = flights_.find(key);
    return found == flights_.end() ? nullptr : found->second;
  }

  std::vector<Key> keys() const {
    const std::scoped_lock lock(mutex_);
    std::vector<Key> all;
    all.reserve(flights_.size());
    for (const auto& entry : flights_) all.push_back(entry.first);
    return all;
  }

 private:
  std::pair<FlightPtr, bool> join(const Key& key, FlightPtr fresh) {
    const std::scoped_lock lock(mutex_);
    if (const auto found = flights_.find(key); found != flights_.end()) return {found->second, false};
    if (flights_.size() < flights_max_) return {flights_[key] = std::move(fresh), true};
    fresh->result = fail(Code::kOverloaded, "too many operations of this kind are running (limit {})", flights_max_);
    fresh->ended = true;
    return {std::move(fresh), false};
  }

  void end(const Key& key, Flight& flight, Result<Value> result) {
    flight.result = std::move(result);
    {
      const std::scoped_lock lock(mutex_);
      flights_.erase(key);
    }
    flight.ended = true;
    flight.changed.notify();
  }

  Task<void> run_detached(Key key, FlightPtr flight, Work work) {
    end(key, *flight, co_await work(flight));
    co_return Result<>();
  }

  const std::size_t flights_max_;
  mutable std::mutex mutex_;
  std::map<Key, FlightPtr> flights_;
};

}  // namespace kraken::net
