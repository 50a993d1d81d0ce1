#pragma once
// The sessions that have something to report. Parts never call upwards: they change a session, which lists itself here,
// and the driver looks at it once the loop has handled what else is ready. A burst of messages thus gets one response.
// Threads: the scheduler's loop.

#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "src/net/task.h"

namespace kraken::p2p {

class Session;

class Agenda : public std::enable_shared_from_this<Agenda> {
 public:
  using Sessions = std::vector<std::shared_ptr<Session>>;

  Agenda(net::Executor loop, std::function<void()> on_due) : loop_(std::move(loop)), on_due_(std::move(on_due)) {}

  void add(std::shared_ptr<Session> session) {
    if (!on_due_) return;
    due_.push_back(std::move(session));
    if (std::exchange(is_posted_, true)) return;
    boost::asio::post(loop_, [self = shared_from_this()] {
      if (self->on_due_) self->on_due_();
      self->is_posted_ = false;
    });
  }
  /// `on_due` calls this until nothing is left.
  Sessions take() { return std::exchange(due_, {}); }
  /// Readers may keep a session for longer than the scheduler lives.
  void close() {
    on_due_ = nullptr;
    due_.clear();
  }

 private:
  const net::Executor loop_;
  std::function<void()> on_due_;
  Sessions due_;
  bool is_posted_ = false;
};

}  // namespace kraken::p2p
