#include "src/p2p/disk_pace.h"

#include <unistd.h>

#include <fstream>

#include "src/base/human.h"

namespace kraken::p2p {
namespace {

constexpr Duration kDiskPeriod = std::chrono::milliseconds(1500);
constexpr Duration kSampleCoversMax = std::chrono::milliseconds(200);
constexpr Duration kDiskSlowFor = std::chrono::seconds(5);
constexpr double kBlockedShareMax = 0.65;

bool waits_for_disk(int thread) {
  std::string status;
  std::getline(std::ifstream(fmt::format("/proc/self/task/{}/stat", thread)), status);
  return status.contains(") D ");
}

}  // namespace

Result<> DiskPace::watch(const std::function<Result<>()>& write) {
  thread_local const int thread = ::gettid();
  std::unique_lock lock(mutex_);
  writers_.insert(thread);
  lock.unlock();
  Result<> written = write();
  lock.lock();
  writers_.erase(thread);
  return written;
}

bool DiskPace::is_blocked() const {
  const std::scoped_lock lock(mutex_);
  return std::ranges::any_of(writers_, waits_for_disk);
}

void DiskPace::sample(MonotonicTime now, bool is_blocked) {
  const Duration elapsed = now - std::exchange(sampled_at_, now);
  blocked_share_ *= std::exp(-in_seconds(elapsed) / in_seconds(kDiskPeriod));
  if (is_blocked) blocked_share_ += in_seconds(std::min(elapsed, kSampleCoversMax)) / in_seconds(kDiskPeriod);
  if (blocked_share_ > kBlockedShareMax) slow_until_ = now + kDiskSlowFor;
}

}  // namespace kraken::p2p
