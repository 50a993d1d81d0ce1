#include "src/node/upkeep/throttle.h"

#include <algorithm>

namespace kraken::upkeep {
namespace {

constexpr Duration kSamplePeriod = std::chrono::milliseconds(500);
constexpr Duration kStepPauseMax = std::chrono::seconds(1);  // a step may have waited for a timeout
constexpr double kPushWeight = 20;                           // a node sees only its own part of a push
constexpr double kContendedStep = 16;
constexpr double kPausePerStep = 3;

}  // namespace

Throttle::Step Throttle::begin_step(std::uint32_t full_size) {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  if (now - sampled_at_ >= kSamplePeriod) {
    const Duration load = load_();
    const Duration pushing = load - std::exchange(sampled_load_, load);
    const Duration elapsed = now - std::exchange(sampled_at_, now);
    contention_ = std::min(kPushWeight * pushing / elapsed, 1.0);
  }
  const bool is_small = contention_ * full_size <= kContendedStep;
  return {is_small ? full_size : static_cast<std::uint32_t>(kContendedStep / contention_), now, contention_};
}

Duration Throttle::pause_after(const Step& step) const {
  const auto pause = (clock_.monotonic() - step.began) * kPausePerStep * step.contention;
  return std::min(std::chrono::duration_cast<Duration>(pause), kStepPauseMax);
}

net::Task<> Throttle::end_step(Step step) const {
  const Duration pause = pause_after(step);
  if (pause > Duration::zero()) KR_CO_CHECK(co_await net::sleep_for(pause));
  co_return Result<>();
}

}  // namespace kraken::upkeep
