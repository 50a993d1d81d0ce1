#include "src/net/file_pool.h"

#include <pthread.h>

#include <boost/asio/post.hpp>

#include <array>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "src/base/assert.h"
#include "src/base/metrics.h"
#include "src/net/manual_clock.h"

namespace kraken::net {

namespace asio = boost::asio;

struct FilePool::Impl {
  static constexpr int kPassedOverMax = 8;

  struct Queue {
    std::deque<std::move_only_function<void()>> jobs;
    int passed_over = 0;
  };

  Impl(std::size_t threads_, std::size_t queue_max_, const std::string& name)
      : queue_max(queue_max_),
        free_for_others(threads_),
        refused(metrics::counter("kr_pool_refused_total", "Jobs rejected by a thread pool because its queue was full", {{"pool", name}})) {}

  enum class Offer { kTaken, kFull, kStopped };
  Offer offer(std::move_only_function<void()> job, Lane lane) {
    {
      std::scoped_lock lock(mutex);
      if (stopping) return Offer::kStopped;
      auto& jobs = lanes[std::to_underlying(lane)].jobs;
      if (jobs.size() >= queue_max) {
        refused.add();
        return Offer::kFull;
      }
      jobs.push_back(ManualClock::track(std::move(job)));
    }
    more.notify_one();
    return Offer::kTaken;
  }

  bool is_for_reads(const Queue& lane) const { return &lane == &lanes.front(); }

  /// The lane whose first job runs next; null if none may. REQUIRES: the mutex.
  Queue* choose() {
    Queue* chosen = nullptr;
    for (Queue& lane : lanes) {
      if (lane.jobs.empty() || (!is_for_reads(lane) && free_for_others == 0)) continue;
      if (chosen == nullptr || ++lane.passed_over > kPassedOverMax) chosen = &lane;
    }
    if (chosen != nullptr) chosen->passed_over = 0;
    return chosen;
  }

  // An exception of a job is no memory or a bug: noexcept ends the process.
  void work() noexcept {
    std::unique_lock lock(mutex);
    for (;;) {
      Queue* lane = nullptr;
      more.wait(lock, [&] { return (lane = choose()) != nullptr || stopping; });
      if (lane == nullptr) return;  // the threads that are still busy run what is left
      const std::size_t taken = is_for_reads(*lane) ? 0 : 1;
      auto job = std::move(lane->jobs.front());
      lane->jobs.pop_front();
      free_for_others -= taken;
      lock.unlock();
      std::exchange(job, nullptr)();
      lock.lock();
      free_for_others += taken;
    }
  }

  const std::size_t queue_max;
  std::size_t free_for_others;  // how many more jobs that are no reads may run
  metrics::Counter& refused;
  std::mutex mutex;
  std::condition_variable more;
  std::array<Queue, 3> lanes;
  bool stopping = false;
  std::vector<std::thread> threads;
};

FilePool::FilePool(std::size_t threads, std::size_t queue_max, const std::string& name, std::size_t read_threads)
    : impl_(std::make_unique<Impl>(threads, queue_max, name)) {
  KR_ASSERT(threads >= 1);
  for (std::size_t i = 0; i < threads + read_threads; ++i)
    impl_->threads.emplace_back([impl = impl_.get(), thread_name = fmt::format("{}/{}", name, i)] {
      pthread_setname_np(pthread_self(), thread_name.substr(0, 15).c_str());
      impl->work();
    });
}

FilePool::~FilePool() { stop(); }

bool FilePool::post(std::move_only_function<void()> job) {
  return impl_->offer(std::move(job), Lane::kNormal) == Impl::Offer::kTaken;
}

std::size_t FilePool::queued() const {
  std::scoped_lock lock(impl_->mutex);
  std::size_t count = 0;
  for (const Impl::Queue& lane : impl_->lanes) count += lane.jobs.size();
  return count;
}

void FilePool::stop() {
  {
    std::scoped_lock lock(impl_->mutex);
    impl_->stopping = true;
  }
  impl_->more.notify_all();
  for (auto& thread : impl_->threads)
    if (thread.joinable()) thread.join();
}

Task<void> FilePool::execute(std::move_only_function<void()> job, Lane lane) {
  auto executor = co_await asio::this_coro::executor;
  auto initiation = [impl = impl_.get(), executor, lane](auto handler, std::move_only_function<void()> work) {
    // The handler is shared, because a refused job is destroyed with all it holds and the answer still has to go out.
    auto shared = std::make_shared<decltype(handler)>(std::move(handler));
    auto back = [shared, executor](Result<> result) {
      asio::post(executor, [shared, result = std::move(result)]() mutable { (*shared)(std::move(result)); });
    };
    auto offer = impl->offer([work = std::move(work), back]() mutable {
      work();
      work = nullptr;
      back(Result<>{});
    }, lane);
    if (offer == Impl::Offer::kFull) back(fail(Code::kOverloaded, "the thread pool queue is full ({} jobs)", impl->queue_max));
    if (offer == Impl::Offer::kStopped) back(fail(Code::kCancelled, "the thread pool has stopped"));
  };
  auto result =
      co_await asio::async_initiate<const asio::use_awaitable_t<>, void(Result<>)>(initiation, asio::use_awaitable, std::move(job));
  co_return result;
}

}  // namespace kraken::net
