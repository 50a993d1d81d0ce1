#include "src/node/health/blob_disk_watch.h"

#include <atomic>
#include <memory>
#include <tuple>
#include <utility>

#include "src/base/clock.h"
#include "src/base/log.h"
#include "src/net/scope.h"

namespace kraken::health {
namespace {

class BlobDiskWatch {
 public:
  BlobDiskWatch(const blob::Store& store, net::FilePool& pool, group::Node& groups)
      : store_(store), pool_(pool), groups_(groups) {}

  net::Task<> step() {
    is_late_ = false;
    net::Scope beside(co_await boost::asio::this_coro::executor);
    beside.spawn("node.blob_disk_late", report_if_late());
    const auto written = co_await pool_.run([this] { return write(); });
    std::ignore = co_await beside.stop();
    report(is_late_ || (!written && written.error().code == Code::kIo));
    co_return Result<>();
  }

 private:
  static constexpr Duration kLateAfter = std::chrono::seconds(1);

  Result<> write() {
    write_began_ = system_clock().monotonic();
    Result<> written = store_.check_writable();
    write_began_ = MonotonicTime::max();
    return written;
  }

  /// A write that hangs cannot be cancelled, so it is reported while it still runs. Waiting for the pool does not
  /// count.
  net::Task<> report_if_late() {
    while (write_began_.load() > system_clock().monotonic() - kLateAfter)
      KR_CO_CHECK(co_await net::sleep_for(kLateAfter / 4));
    is_late_ = true;
    report(true);
    co_return Result<>();
  }

  void report(bool is_sick) {
    if (std::exchange(is_sick_, is_sick) == is_sick) return;
    log::warn("blobs.disk_sick", "sick={}", is_sick);
    groups_.step_aside(is_sick);
  }

  const blob::Store& store_;
  net::FilePool& pool_;
  group::Node& groups_;
  std::atomic<MonotonicTime> write_began_{MonotonicTime::max()};  // max() while no write runs
  bool is_late_ = false;                                          // the write of this step
  bool is_sick_ = false;                                          // as last reported
};

}  // namespace

net::Worker watch_blob_disk(const blob::Store& store, net::FilePool& pool, group::Node& groups) {
  return {.name = "node.blob_disk",
          .step = [watch = std::make_shared<BlobDiskWatch>(store, pool, groups)] { return watch->step(); },
          .every = std::chrono::seconds(2)};
}

}  // namespace kraken::health
