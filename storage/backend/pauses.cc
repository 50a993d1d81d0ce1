#include "storage/backend/pauses.h"

#include <map>
#include <mutex>

#include "src/base/backoff.h"
#include "src/core/digest.h"
#include "src/net/event.h"

namespace kraken::backend {

struct Pauses::State {
  static constexpr Backoff kObject{std::chrono::seconds(2), std::chrono::seconds(8)};
  static constexpr Backoff kRate{std::chrono::milliseconds(300), std::chrono::seconds(30)};
  /// Once a read has used its attempts, the limit outlasts the agent's hedges of that read too.
  static constexpr Duration kLastingRate = std::chrono::seconds(2);
  static constexpr Backoff kLogin{std::chrono::seconds(5), std::chrono::minutes(1)};
  static constexpr Duration kLongest = std::chrono::hours(1);
  static constexpr Duration kTrial = std::chrono::seconds(1);  // for the first request after a pause
  static constexpr std::size_t kPausesMax = 4096;

  struct Pause {
    Error error;
    std::uint32_t refusals = 0;
    MonotonicTime until{};
    MonotonicTime trial_until{};

    Error error_at(MonotonicTime now) const {
      const auto seconds = std::max<std::int64_t>(std::chrono::ceil<std::chrono::seconds>(until - now).count(), 1);
      const std::string note = error.is_withheld() ? "" : fmt::format(" (requests resume in {} s)", seconds);
      return {error.code, error.detail + note, Refused::kPaused, static_cast<std::uint32_t>(seconds), error.blame};
    }
  };

  Pause* find(const std::string& key, MonotonicTime now) {
    const auto found = pauses.find(key);
    if (found == pauses.end()) return nullptr;
    if (now < found->second.until + kLogin.max) return &found->second;
    pauses.erase(found);
    return nullptr;
  }

  Pause& find_or_add(const std::string& key, MonotonicTime now) {
    if (Pause* const pause = find(key, now)) return *pause;
    if (pauses.size() == kPausesMax)
      pauses.erase(std::ranges::min_element(pauses, {}, [](const auto& entry) { return entry.second.until; }));
    return pauses[key];
  }

  void refuse(const std::string& key, const Backoff& backoff, Error& error, MonotonicTime now, bool is_shared) {
    Pause& pause = find_or_add(key, now);
    const Duration asked = std::min<Duration>(std::chrono::seconds(error.retry_after_s), kLongest);
    // Requests that were on their way when the pause began tell nothing new.
    if (now >= pause.until || now + asked > pause.until + kTrial) {
      const Duration least = pause.refusals + 1 >= kAttemptsMax ? kLastingRate : Duration();
      const Duration length = error.retry_after_s > 0 ? asked : std::max(least, backoff.delay(pause.refusals + 1));
      pause = {.error = error, .refusals = pause.refusals + 1, .until = now + length};
      const auto milliseconds = static_cast<std::uint32_t>(length / std::chrono::milliseconds(1));
      if (publish && is_shared)
        publish({key, milliseconds, pause.refusals, std::to_underlying(error.code), error.detail});
    }
    error = pause.error_at(now);
    changed.notify();
  }

  net::Event changed;
  std::mutex mutex;  // guards the rest
  std::map<std::string, Pause> pauses;
  std::function<void(Notice)> publish;
};

Pauses::Pauses() : state_(std::make_shared<State>()) {}

Pauses Pauses::of_backend(const std::string& name) const {
  Pauses copy = *this;
  copy.prefix_ = name + " ";
  return copy;
}

void Pauses::set_publisher(std::function<void(Notice)> publish) const {
  const std::scoped_lock lock(state_->mutex);
  state_->publish = std::move(publish);
}

void Pauses::adopt(Notice notice) const {
  const MonotonicTime now = system_clock().monotonic();
  const MonotonicTime until = now + std::min<Duration>(std::chrono::milliseconds(notice.milliseconds), State::kLongest);
  const std::scoped_lock lock(state_->mutex);
  if (notice.refusals == 0) {
    const State::Pause* const ended = state_->find(notice.key, now);
    if (ended != nullptr && ended->until <= now + State::kTrial) state_->pauses.erase(notice.key);
  } else if (State::Pause& pause = state_->find_or_add(notice.key, now); until > pause.until) {
    // The first request afterwards is the other node's.
    pause = {{static_cast<Code>(notice.code), std::move(notice.detail)}, notice.refusals, until, until + kWaitMax};
  }
  state_->changed.notify();
}

net::Task<void> Pauses::admit(Keys keys, MonotonicTime deadline) const {
  for (const std::string* key : {&keys.object, &keys.login, &keys.rate}) {
    for (;;) {
      const std::uint64_t seen = state_->changed.version();
      const MonotonicTime now = system_clock().monotonic();
      std::unique_lock lock(state_->mutex);
      State::Pause* const pause = state_->find(prefix_ + *key, now);
      if (pause == nullptr) break;
      const MonotonicTime end = std::max(pause->until, pause->trial_until);
      if (end <= now) {
        pause->trial_until = now + State::kTrial;
        break;
      }
      if (now >= deadline || pause->until > (key == &keys.rate && pause->refusals < kAttemptsMax ? deadline : now))
        co_return std::unexpected(pause->error_at(now));
      lock.unlock();
      const auto woken = co_await state_->changed.wait(seen, std::min(end, deadline) - now);
      if (!woken && woken.error().code == Code::kCancelled) co_return woken;
    }
  }
  co_return Result<>();
}

void Pauses::record(const Keys& keys, Error* error) const {
  const MonotonicTime now = system_clock().monotonic();
  const bool was_answered = error == nullptr || error->code == Code::kNotFound || error->refused == Refused::kObject;
  const std::scoped_lock lock(state_->mutex);
  const auto note = [&](const std::string& key, Refused kind, const Backoff& backoff) {
    if (key.empty()) return;
    if (error != nullptr && error->refused == kind)
      return state_->refuse(prefix_ + key, backoff, *error, now, keys.shares_denials || error->code != Code::kDenied);
    if (const auto* pause = state_->find(prefix_ + key, now); pause != nullptr && was_answered && pause->until <= now) {
      state_->pauses.erase(prefix_ + key);
      if (state_->publish) state_->publish({.key = prefix_ + key, .detail = ""});
      state_->changed.notify();
    }
  };
  note(keys.object, Refused::kObject, State::kObject);
  note(keys.rate, Refused::kRate, State::kRate);
  note(keys.login, Refused::kLogin, State::kLogin);
}

std::string Pauses::mark_of(std::string_view secret) { return Digest::of(secret).hex().substr(0, 3); }

}  // namespace kraken::backend
