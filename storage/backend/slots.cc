#include "storage/backend/slots.h"

#include <algorithm>
#include <deque>
#include <mutex>
#include <ranges>
#include <vector>

#include "src/base/shares.h"
#include "src/net/event.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kGrowsAfter = 1s;  // by one

struct Waiter {
  std::string repository;
  net::Event woken;
  bool has_slot = false;  // by the mutex of State
};

/// "a/", "a/b/" and "a/b/c" for "a/b/c".
std::vector<std::string> levels_of(const std::string& repository) {
  std::vector<std::string> levels;
  for (auto end = repository.find('/'); end != std::string::npos; end = repository.find('/', end + 1))
    levels.push_back(repository.substr(0, end + 1));
  levels.push_back(repository);
  return levels;
}

}  // namespace

struct Slots::State {
  State(std::size_t slots, const Clock& ticks) : width_max(slots), clock(ticks), width(slots) {}

  // All methods require the mutex.
  void grow() {
    const MonotonicTime now = clock.monotonic();
    for (; width < width_max && now - grown_at >= kGrowsAfter; grown_at += kGrowsAfter) ++width;
  }
  /// The running transfers under each level of the name, so that a team with many repositories counts once.
  std::vector<std::size_t> load_of(const std::string& repository) const {
    std::vector<std::size_t> load;
    for (const std::string& level : levels_of(repository)) load.push_back(running.held(level));
    return load;
  }

  bool has_room_for(const std::string& repository) const {
    if (taken < width) return true;
    if (repository.empty() || running.held(repository) > 0) return false;
    const bool has_siblings = running.held(repository.substr(0, repository.rfind('/') + 1)) > 0;
    return taken < width + width / (has_siblings ? 4 : 2);
  }

  void occupy(const std::string& repository) {
    ++taken;
    for (const std::string& level : levels_of(repository)) running.add(level);
  }

  void release(const std::string& repository) {
    --taken;
    for (const std::string& level : levels_of(repository)) running.remove(level);
    admit();
  }

  /// Gives free slots to the waiters with the least load, and among those to the earliest.
  void admit() {
    grow();
    for (;;) {
      auto eligible = line | std::views::filter([this](const auto& one) { return has_room_for(one->repository); });
      const auto next =
          std::ranges::min_element(eligible, {}, [this](const auto& one) { return load_of(one->repository); }).base();
      if (next == line.end()) return;
      occupy((*next)->repository);
      waiting.remove((*next)->repository);
      (*next)->has_slot = true;
      (*next)->woken.notify();
      line.erase(next);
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
  Shares running{SIZE_MAX};     // by level
  Shares waiting{kWaitingMax};  // by repository
};

Slots::Slots(std::size_t width, const Clock& clock) : state_(std::make_shared<State>(width, clock)) {}

Slots::Slot::~Slot() {
  if (state_ == nullptr) return;
  const std::scoped_lock lock(state_->mutex);
  state_->release(repository_);
}

std::optional<Slots::Slot> Slots::try_take(const std::string& repository) {
  const std::scoped_lock lock(state_->mutex);
  state_->admit();
  if (!state_->has_room_for(repository)) return std::nullopt;
  state_->occupy(repository);
  return Slot(state_, repository);
}

net::Task<Slots::Slot> Slots::take(std::string repository) {
  if (auto slot = try_take(repository)) co_return *std::move(slot);
  const std::shared_ptr<State> state = state_;
  const auto waiter = std::make_shared<Waiter>();
  waiter->repository = repository;
  {
    const std::scoped_lock lock(state->mutex);
    if (!state->waiting.allows(repository))
      co_return fail(Code::kOverloaded, "too many transfers are queued for the backend ({})", state->line.size());
    state->line.push_back(waiter);
    state->waiting.add(repository);
    state->admit();
  }
  for (;;) {
    const std::uint64_t seen = waiter->woken.version();
    {
      const std::scoped_lock lock(state->mutex);
      if (!waiter->has_slot && waiter == state->line.front()) state->admit();
      if (waiter->has_slot) co_return Slot(state, std::move(repository));
    }
    // Nobody tells when there is one more because time has passed.
    const auto waited = co_await waiter->woken.wait(seen, kGrowsAfter);
    if (waited || waited.error().code == Code::kDeadlineExceeded) continue;
    const std::scoped_lock lock(state->mutex);
    if (!waiter->has_slot) {
      std::erase(state->line, waiter);
      state->waiting.remove(repository);
    } else {
      state->release(repository);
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
