#include "storage/backend/slots.h"

#include <algorithm>
#include <deque>
#include <mutex>

#include "src/net/event.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kGrowsAfter = 1s;  // by one

struct Waiter {
  net::Event woken;
  bool has_slot = false;  // by the mutex of State
};

}  // namespace

struct Slots::State {
  State(std::size_t width, const Clock& ticks) : width_max(width), clock(ticks), width(width) {}

  /// To be called with the mutex held.
  void grow() {
    const MonotonicTime now = clock.monotonic();
    for (; width < width_max && now - grown_at >= kGrowsAfter; grown_at += kGrowsAfter) ++width;
  }
  /// The same. Gives free slots to those in front.
  void admit() {
    grow();
    for (; taken < width && !line.empty(); line.pop_front()) {
      ++taken;
      line.front()->has_slot = true;
      line.front()->woken.notify();
    }
  }

  const std::size_t width_max;
  const Clock& clock;
  std::mutex mutex;
  std::size_t width;
  std::size_t taken = 0;  // may be more than `width` while those who had them before it shrank go on
  MonotonicTime grown_at{};
  std::optional<MonotonicTime> shrunk_at;
  std::deque<std::shared_ptr<Waiter>> line;
};

Slots::Slots(std::size_t width, const Clock& clock) : state_(std::make_shared<State>(width, clock)) {}

Slots::Slot::~Slot() {
  if (state_ == nullptr) return;
  const std::scoped_lock lock(state_->mutex);
  --state_->taken;
  state_->admit();
}

std::optional<Slots::Slot> Slots::try_take() {
  const std::scoped_lock lock(state_->mutex);
  state_->admit();
  if (state_->taken >= state_->width) return std::nullopt;
  ++state_->taken;
  return Slot(state_);
}

net::Task<Slots::Slot> Slots::take() {
  if (auto slot = try_take()) co_return *std::move(slot);
  const std::shared_ptr<State> state = state_;
  const auto waiter = std::make_shared<Waiter>();
  {
    const std::scoped_lock lock(state->mutex);
    if (state->line.size() >= kWaitingMax)
      co_return fail(Code::kOverloaded, "too many transfers are queued for the backend ({})", state->line.size());
    state->line.push_back(waiter);
  }
  for (;;) {
    const std::uint64_t seen = waiter->woken.version();
    {
      const std::scoped_lock lock(state->mutex);
      state->admit();
      if (waiter->has_slot) co_return Slot(state);
    }
    // Nobody tells when there is one more because time has passed.
    const auto waited = co_await waiter->woken.wait(seen, kGrowsAfter);
    if (waited || waited.error().code == Code::kDeadlineExceeded) continue;
    const std::scoped_lock lock(state->mutex);
    if (!waiter->has_slot) {
      std::erase(state->line, waiter);
    } else {
      --state->taken;
      state->admit();
    }
    co_return std::unexpected(waited.error());
  }
}

void Slots::slow_down() {
  const std::scoped_lock lock(state_->mutex);
  state_->grow();
  const MonotonicTime now = state_->clock.monotonic();
  // Those that were on their way when it shrank say nothing new.
  if (state_->shrunk_at && now - *state_->shrunk_at < kGrowsAfter) return;
  state_->shrunk_at = now;
  state_->width = std::max<std::size_t>(state_->width / 2, 1);
  state_->grown_at = now;
}

std::size_t Slots::width() const {
  const std::scoped_lock lock(state_->mutex);
  state_->grow();
  return state_->width;
}

}  // namespace kraken::backend
