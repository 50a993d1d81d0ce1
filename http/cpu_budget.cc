#include "http/cpu_budget.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "http/seat_tuning.h"
#include "src/base/human.h"

namespace kraken::http {
namespace {

constexpr Duration kSampleGapMin = std::chrono::microseconds(200);  // reading the CPU time is a system call
constexpr std::size_t kSeatFactorMax = 1024;

}  // namespace

CpuBudget::CpuBudget(std::function<Duration()> used, CpuLimit limit, MonotonicTime now)
    : used_(std::move(used)), limit_(limit), last_{now, used_()}, window_start_(last_) {}

MonotonicTime CpuBudget::window_end() const { return window_start_.at + seating::kWindow; }

std::size_t CpuBudget::seats(double per_core) const {
  return seat_factor_ * static_cast<std::size_t>(std::ceil(per_core * limit_.cores));
}

void CpuBudget::update(MonotonicTime now, const Demand& demand) {
  const bool ends_window = now >= window_end();
  if (!ends_window && (!has_quota() || now - last_.at < kSampleGapMin)) return;
  const Duration used = used_();
  charge(now, used, demand);
  if (ends_window) end_window(now, used, demand);
}

void CpuBudget::charge(MonotonicTime now, Duration used, const Demand& demand) {
  const Sample before = std::exchange(last_, Sample{now, used});
  const double share = demand.is_contested && now < busy_until_ ? seating::kContestedShare : seating::kUsualShare;
  const double earned = share * limit_.cores * in_seconds(now - before.at);
  const double spent = demand.paced_part * in_seconds(used - before.used);
  const double full = share * limit_.cores * in_seconds(seating::kQuotaPeriod);
  credit_seconds_ = is_short_ && has_quota() ? std::min(credit_seconds_ + earned - spent, full) : 0;
  if (must_rest() && now - had_credit_at_ >= seating::kRestMax) credit_seconds_ = full;
  if (!must_rest()) had_credit_at_ = now;
  if (must_rest() && demand.has_waiters) has_rested_ = true;
}

/// Pacing hides the load, so a rest counts as a sign of the shortage too.
void CpuBudget::end_window(MonotonicTime now, Duration used, const Demand& demand) {
  const Sample start = std::exchange(window_start_, Sample{now, used});
  const bool is_busy = in_seconds(used - start.used) >= seating::kBusyLoad * limit_.cores * in_seconds(now - start.at);
  if (is_busy) busy_until_ = now + seating::kContestLasts;
  if (std::exchange(has_rested_, false) || is_busy) {
    short_until_ = now + seating::kShortageLasts;
    seat_factor_ = std::max<std::size_t>(seat_factor_ / 2, 1);
  } else if (demand.has_waiters) {
    seat_factor_ = std::min(2 * seat_factor_, kSeatFactorMax);
  }
  is_short_ = now < short_until_;
  if (!is_short_) seat_factor_ = 1;
}

}  // namespace kraken::http
