#include "http/work_queue.h"

#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>

#include "src/net/timer.h"

namespace kraken::http {
namespace {

constexpr Duration kSliceMin = std::chrono::microseconds(500);
constexpr int kRunningShare = 8;  // times that of new work, which therefore never starves
constexpr Duration kLongWait = std::chrono::milliseconds(500);
constexpr Duration kOverloadLasts = std::chrono::seconds(6);  // as long as the timeouts that it may trigger

}  // namespace

WorkQueue& WorkQueue::of(const net::Executor& loop) {
  auto& queue = boost::asio::use_service<WorkQueue>(boost::asio::query(loop, boost::asio::execution::context));
  queue.loop_ = loop;
  return queue;
}

bool WorkQueue::try_enter() {
  const MonotonicTime now = net::steady_now();
  const bool waits = !order_.empty() || now - turn_began_.value_or(now) >= kSliceMin;
  if (!turn_began_) begin_turn();
  return !waits;
}

net::Task<void> WorkQueue::wait(std::string user) {
  namespace asio = boost::asio;
  if (!turn_began_) begin_turn();
  const auto enqueue = [this, &user](auto resume) {
    const auto [line, is_new] = lines_.try_emplace(user);
    line->second.emplace_back(std::move(resume));
    if (is_new) order_.push_back(line);
  };
  co_await asio::async_initiate<const asio::use_awaitable_t<>, void()>(enqueue, asio::use_awaitable);
  co_return Result<>();
}

void WorkQueue::note_wait(Duration waited) {
  if (waited > kLongWait) overloaded_until_ = net::steady_now() + kOverloadLasts;
}

bool WorkQueue::is_overloaded() const { return net::steady_now() < overloaded_until_; }

/// The turn ends when everything that is ready now has run.
void WorkQueue::begin_turn() {
  turn_began_ = net::steady_now();
  boost::asio::post(loop_, [this] { end_turn(); });
}

void WorkQueue::end_turn() {
  const MonotonicTime now = net::steady_now();
  const Duration length = now - turn_began_.value_or(now);
  const MonotonicTime until = now + std::max(kSliceMin, length / kRunningShare);
  if (order_.empty()) return turn_began_.reset();
  do {
    const auto line = order_.front();
    order_.pop_front();
    Waiter resume = std::move(line->second.front());
    line->second.pop_front();
    if (line->second.empty()) {
      lines_.erase(line);
    } else {
      order_.push_back(line);
    }
    resume();
  } while (!order_.empty() && net::steady_now() < until);
  begin_turn();
}

}  // namespace kraken::http
