#include "src/node/upkeep/throttle.h"

#include <algorithm>

namespace kraken::tasks {
namespace {

constexpr Duration kSamplePeriod = std::chrono::milliseconds(500);
constexpr Duration kStepPauseMax = std::chrono::seconds(1);  // a step may have waited for a timeout
constexpr double kPushWeight = 20;                           // a node sees only its own part of a push
constexpr double kContendedStep = 16;
constexpr double kPausePerStep = 3;

}  // namespace

std::uint32_t Throttle::begin_step(std::uint32_t full_size) {
  step_began_ = clock_.monotonic();
  if (step_began_ - sampled_at_ >= kSamplePeriod) {
    const Duration load = load_();
    const Duration pushing = load - std::exchange(sampled_load_, load);
    const Duration elapsed = step_began_ - std::exchange(sampled_at_, step_began_);
    contention_ = std::min(kPushWeight * pushing / elapsed, 1.0);
  }
  return contention_ * full_size <= kContendedStep ? full_size
                                                   : static_cast<std::uint32_t>(kContendedStep / contention_);
}

Duration Throttle::end_step() const {
  const auto pause = (clock_.monotonic() - step_began_) * kPausePerStep * contention_;
  return std::min(std::chrono::duration_cast<Duration>(pause), kStepPauseMax);
}

}  // namespace kraken::tasks
