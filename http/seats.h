#pragma once
// Shares a node that is short of CPU among its users. A request for content needs a seat to run, and there are few.
// A free seat goes to the user who holds the fewest, and among those to the one who has waited longest for one. Under a
// CPU quota, writes and the reads of a flood are also paced (cpu_budget.h). With CPU to spare, nothing is counted.
//
// A request from another node never waits, because it may be what a seat there is waiting for. Its seat counts for its
// user, and leaves the others free. The connection limits bound the waiters. Threads: any.

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "http/cpu_budget.h"
#include "http/headers.h"
#include "src/net/event.h"
#include "src/net/workers.h"

namespace kraken::http {

class Seats {
 public:
  enum class Kind : std::uint8_t { kRead, kWrite };

  struct Deps {
    std::function<Duration()> cpu_used;
    std::function<CpuLimit()> cpu_limit;  // may block
    /// Hears that a client has held a seat from `since` until now, so that background work can yield. Must be quick.
    std::function<void(MonotonicTime since)> on_held = [](MonotonicTime) {};
  };

  explicit Seats(Deps deps);

  /// None: the request needs no seat, like probes, heartbeats and administration.
  static std::optional<Kind> kind_of(const Operation& operation);
  /// Follows changes of the CPU limit, and admits those who wait for time to pass.
  net::Worker worker(net::FilePool& pool);

 private:
  friend class Seat;
  struct Request;

  struct User {
    std::size_t requests = 0;
    std::size_t seats = 0;
    std::uint64_t last_grant = 0;
    std::array<std::map<std::uint64_t, Request*>, 2> lines;  // by kind, then by ticket
  };
  using Users = std::map<std::string, User>;

  /// Takes no lock, except once in each window.
  bool is_short();
  net::Task<> tend(net::FilePool& pool);

  // REQUIRES, for all of these: the mutex.
  void add(Request& request, std::string_view user);
  void remove(Request& request);
  void update();
  void enqueue(Request& request);
  void dequeue(Request& request);
  void grant(Request& request);
  void release(Request& request);
  void admit_waiters();
  bool is_limiting() const;
  bool may_start(const Request& request) const;
  bool is_paced(const Request& request) const;
  bool is_contested() const { return now_ < contested_until_; }

  const Deps deps_;
  std::atomic<bool> is_short_ = false;
  std::atomic<MonotonicTime> window_end_{};
  net::Event needs_tending_;

  mutable std::mutex mutex_;  // guards the rest, and each Request
  MonotonicTime now_;         // of the last update
  MonotonicTime limit_read_at_;
  CpuBudget budget_;
  Users users_;                         // who have requests
  std::set<User*> waiting_;             // those with a line
  std::list<Request*> seated_;          // oldest first
  std::array<std::size_t, 2> taken_{};  // by kind, without the requests of other nodes
  std::size_t paced_ = 0;               // of the seated
  std::size_t requests_ = 0;
  std::uint64_t sequence_ = 0;  // of tickets and grants
  std::string last_client_;
  MonotonicTime contested_until_ = MonotonicTime::min();
};

/// One request's claim to a seat. Threads: one loop. The seats and the operation outlive it.
class Seat {
 public:
  Seat(Seats& seats, const Operation& operation, Seats::Kind kind);
  Seat(const Seat&) = delete;
  Seat& operator=(const Seat&) = delete;
  ~Seat();

  /// Precedes each step of the request, with the bytes that the step moves. False: the request has to `wait`.
  bool try_take(std::uint64_t bytes = 0);
  /// After kDeadlineExceeded and kCancelled, the request neither has a seat nor waits for one.
  net::Task<> wait(Duration timeout);
  /// The request is about to wait for its client. It keeps its place in its user's line.
  void give_up();
  /// Whether seats were limited at the last step, so that steps should be small.
  bool is_limited() const { return is_counted_ && is_limited_; }

 private:
  bool is_waiting() const;
  void leave();

  Seats& seats_;
  const Operation& operation_;
  const Seats::Kind kind_;
  std::unique_ptr<Seats::Request> request_;  // null until it is first counted
  bool is_counted_ = false;
  bool is_limited_ = false;
};

}  // namespace kraken::http
