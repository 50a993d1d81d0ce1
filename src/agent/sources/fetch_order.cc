#include "src/agent/sources/fetch_order.h"

#include <algorithm>
#include <span>

#include "src/base/human.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;

/// A runtime's first requests arrive in any order, within this time.
constexpr Duration kRequestsSpread = 250ms;
/// Before the rate is known, a layer waits only behind more than this.
constexpr std::uint64_t kBlindBytesMax = 8 << 20;
constexpr Duration kPeriodMin = 100ms;
constexpr Duration kTrialMin = 250ms;
constexpr Duration kWholePeriod = 1s;
constexpr Duration kOverlapMin = 500ms;
/// If two layers arrive so much faster than one, each connection is the limit, and not the link.
constexpr double kParallelGain = 1.5;
/// A fetch can leave the link partly idle, above all while its node copies the previous layer.
constexpr double kSagged = 0.75;
constexpr Duration kSagMin = 500ms;

}  // namespace

FetchOrder::FetchOrder(const std::vector<std::uint64_t>& sizes) {
  for (const std::uint64_t size : sizes) layers_.push_back({.left = size, .size = size});
}

bool FetchOrder::try_start(MonotonicTime now, std::size_t layer, bool cannot_wait) {
  Layer& own = layers_[layer];
  if (own.state > State::kWaiting) return true;
  own.state = State::kWaiting;
  first_wanted_ = first_wanted_.value_or(now);
  judge(now);
  if (is_ordered_ && !cannot_wait && own.size >= kLayerBytesMin && !is_due(now, layer)) return false;
  own.state = State::kOpening;
  own.started = now;
  return true;
}

void FetchOrder::arrived(MonotonicTime now, std::size_t layer, std::uint64_t bytes) {
  Layer& own = layers_[layer];
  const std::uint64_t left = own.size - std::min(own.size, bytes);
  if (own.state == State::kOpening) {  // Another host may have started it long ago, so these bytes show no rate.
    own.state = State::kArriving;
    latency_ = std::clamp(now - own.started, latency_, kWholePeriod);
    period_ = {.began = now};
  } else if (own.state == State::kArriving) {
    period_.bytes += own.left - std::min(own.left, left);
  }
  own.left = left;
  if (left == 0) end(now, layer);
}

void FetchOrder::end(MonotonicTime now, std::size_t layer) {
  if (std::exchange(layers_[layer].state, State::kEnded) != State::kArriving) return;
  last_rate_ = rate(now);
  // A trial that ends early may have shown enough.
  if (now - period_.began >= kTrialMin && count(State::kArriving) > 0 && is_parallel_faster()) give_up();
  period_ = {.began = now};
}

bool FetchOrder::is_due(MonotonicTime now, std::size_t layer) const {
  const bool expects_more = now - first_wanted_.value_or(now) < kRequestsSpread;
  std::uint64_t before = 0;
  bool is_next = true;
  for (const Layer& earlier : std::span(layers_).first(layer)) {
    if (earlier.state == State::kEnded || (earlier.state == State::kUnwanted && !expects_more)) continue;
    before += earlier.left;
    is_next = is_next && earlier.state != State::kWaiting;
  }
  if (is_next && count(State::kOpening) == 0 && may_gain_from_another(now)) return true;
  const double overlap = rate(now) * in_seconds(kOverlapMin + 2 * latency_);
  return before <= (overlap > 0 ? static_cast<std::uint64_t>(overlap) : kBlindBytesMax);
}

bool FetchOrder::may_gain_from_another(MonotonicTime now) const {
  if (!is_link_full_) return alone_rate_ > 0 && count(State::kArriving) == 1;  // the trial
  const Duration elapsed = now - period_.began;
  return elapsed >= kSagMin && static_cast<double>(period_.bytes) < kSagged * alone_rate_ * in_seconds(elapsed);
}

void FetchOrder::judge(MonotonicTime now) {
  const std::size_t arriving = count(State::kArriving);
  const auto is_silent = [now](const Layer& one) {
    return one.state == State::kOpening && now - one.started >= kWholePeriod;
  };
  if (arriving == 0 && std::ranges::any_of(layers_, is_silent)) give_up();
  if (arriving == 0 || now - period_.began < kWholePeriod) return;
  last_rate_ = static_cast<double>(period_.bytes) / in_seconds(now - period_.began);
  if (std::exchange(period_, {.began = now}).bytes == 0) give_up();
  if (arriving == 1) {
    alone_rate_ = std::max(alone_rate_, last_rate_);
  } else if (is_parallel_faster()) {
    give_up();
  } else {
    is_link_full_ = alone_rate_ > 0;
  }
}

bool FetchOrder::is_parallel_faster() const {
  return !is_link_full_ && alone_rate_ > 0 && last_rate_ >= kParallelGain * alone_rate_;
}

double FetchOrder::rate(MonotonicTime now) const {
  const Duration elapsed = now - period_.began;
  if (elapsed < kPeriodMin) return last_rate_;
  return std::max(last_rate_, static_cast<double>(period_.bytes) / in_seconds(elapsed));
}

std::size_t FetchOrder::count(State state) const {
  return static_cast<std::size_t>(std::ranges::count(layers_, state, &Layer::state));
}

}  // namespace kraken::agent
