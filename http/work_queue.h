#pragma once
// Decides when new work, a request or a TLS handshake, may begin on a loop. Each turn of the loop admits it for a short
// slice of time. The rest waits, so running work keeps its pace however much arrives. Waiting users take turns.
//
// The connection limits bound the queue. Threads: one instance per loop, shared by its servers.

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

  /// False: the work has to `wait`.
  bool try_enter();
  /// Cannot be cancelled, because every line keeps moving. Handshakes have no user.
  net::Task<void> wait(std::string user);
  /// New work has waited for that long, here or for a seat.
  void note_wait(Duration waited);
  /// Whether work has recently waited for long.
  bool is_overloaded() const;

 private:
  using Waiter = std::move_only_function<void()>;
  using Lines = std::map<std::string, std::deque<Waiter>>;

  void shutdown() override {
    order_.clear();
    lines_.clear();
  }
  void begin_turn();
  void end_turn();

  net::Executor loop_;
  std::optional<MonotonicTime> turn_began_;  // none: the loop is idle
  MonotonicTime overloaded_until_{};
  Lines lines_;
  std::deque<Lines::iterator> order_;
};

}  // namespace kraken::http
