#include "storage/backend/range_plan.h"

#include "src/base/human.h"

namespace kraken::backend {
namespace {

constexpr Duration kRangePeriod = std::chrono::milliseconds(200);
constexpr std::uint64_t kShortestRange = 256 << 10;
constexpr std::uint64_t kLongestRange = 16 << 20;
constexpr int kHoldPeriodsMax = 1000;

}  // namespace

void RangePlan::opened(Duration took) {
  period_.opening += took;
  latency_ = latency_ == Duration::zero() ? took : (3 * latency_ + took) / 4;
}

void RangePlan::received(MonotonicTime now, std::uint64_t bytes, Duration took) {
  period_.bytes += bytes;
  period_.reading += took;
  const std::chrono::duration<double> elapsed = now - period_.began;
  if (elapsed < kRangePeriod || period_.bytes < width_ * kShortestRange) return;
  const Period ended = std::exchange(period_, {.began = now});
  const Sample sample{static_cast<double>(ended.bytes) / elapsed.count(), ended.reading / elapsed};
  rate_each_ = sample.rate / std::max(sample.readers, 1.0);
  if (sample.readers > 0) judge(sample, (ended.opening + ended.reading) / elapsed > 0.7 * width_);
}

void RangePlan::judge(Sample sample, bool is_source_bound) {
  if (before_) {
    const double added = sample.readers / before_->readers - 1;
    if (added < 0.4) return;  // the new connections are not reading yet
    // 1 if each connection is limited, and 0 if the link is. Between them, it is taken from other downloads.
    const double gain = (sample.rate / before_->rate - 1) / added;
    if (gain < 0.7) return hold(gain > 0.1 && width_ > 2 ? width_ : width_ / 2);
    before_.reset();
  }
  holds_for_ = std::max(holds_for_ - 1, 0);
  if (holds_for_ > 0 || !is_source_bound || width_ == width_max_) return;
  before_ = sample;
  width_ = std::min(2 * width_, width_max_);
}

void RangePlan::failed() { hold(std::max(width_ / 2, 1U)); }

void RangePlan::hold(std::uint32_t width) {
  width_ = width;
  before_.reset();
  if (holds_for_ == 0) holds_for_ = std::exchange(next_hold_, std::min(4 * next_hold_, kHoldPeriodsMax));
}

/// Short, since bytes are passed on in order; but long against the wait for a response.
std::uint64_t RangePlan::range_bytes() const {
  const double bytes = rate_each_ * in_seconds(std::max(kRangePeriod, 8 * latency_));
  return std::clamp(static_cast<std::uint64_t>(bytes), kShortestRange, kLongestRange);
}

std::uint64_t RangePlan::lead_bytes() const {
  return static_cast<std::uint64_t>(rate_each_ * in_seconds(2 * latency_));
}

}  // namespace kraken::backend
