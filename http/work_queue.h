#pragma once
// Decides when new work, a request or a TLS handshake, may begin on a loop. Each turn of the loop admits it for a short
// slice of time. The rest waits, so running work keeps its pace however much arrives. Waiting users take turns.
//
// Requests also keep other threads busy. So while the loop is short of CPU time and serves several users, each user has
// only one new request running.
//
// The connection limits bound the queue. Threads: one instance per loop, shared by its servers.

#include <array>
#include <boost/asio/execution_context.hpp>
#include <deque>
#include <functional>
#include <map>

#include "src/net/task.h"

namespace kraken::http {

class WorkQueue final : public boost::asio::execution_context::service {
 public:
  static inline boost::asio::execution_context::id id;
  explicit WorkQueue(boost::asio::execution_context& context) : service(context) {}
  static WorkQueue& of(const net::Executor& loop);

  /// Held until the work has produced its response.
  using Ticket = std::shared_ptr<void>;
  /// None: the work has to `wait`.
  std::optional<Ticket> try_enter(const std::string& user);
  /// Cannot be cancelled, because every line keeps moving.
  net::Task<Ticket> wait(std::string user);
  /// Whether work has recently waited for long.
  bool is_overloaded() const;

 private:
  using Waiter = std::move_only_function<void()>;
  using Lines = std::map<std::string, std::deque<Waiter>>;

  void shutdown() override {
    order_.clear();
    lines_.clear();
  }
  bool is_contended(MonotonicTime now) const;
  bool is_held(const std::string& user, MonotonicTime now) const;
  Ticket admit(const std::string& user, MonotonicTime now);
  void wake();
  void begin_turn();
  void end_turn();

  net::Executor loop_;
  std::optional<MonotonicTime> turn_began_;  // none: the loop is idle
  MonotonicTime overloaded_until_{};
  std::array<MonotonicTime, 3> stalls_{};             // the last long turns, oldest first
  static inline std::atomic<std::size_t> last_user_;  // its hash; on any loop
  static inline std::atomic<MonotonicTime> user_changed_;
  std::map<std::string, MonotonicTime> running_;  // since when; only admissions during contention
  bool has_timer_ = false;
  Lines lines_;
  std::deque<Lines::iterator> order_;
};

}  // namespace kraken::http
