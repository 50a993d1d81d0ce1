#include "src/node/blobs/backends/stall_watch.h"

#include "src/net/deadline.h"

namespace kraken::blobs {

struct StallWatch::State {
  std::mutex mutex;
  std::shared_ptr<Run> run;  // null once the watch has ended
};

StallWatch::StallWatch(net::Scope& scope, const backend::Place& place, std::shared_ptr<Run> run)
    : state_(std::make_shared<State>()) {
  state_->run = std::move(run);
  scope.spawn("blobs.stall_watch", watch(place, state_));
}

StallWatch::~StallWatch() {
  const std::scoped_lock lock(state_->mutex);
  std::exchange(state_->run, nullptr)->stalled = false;
}

net::Task<> StallWatch::watch(const backend::Place& place, std::shared_ptr<State> state) {
  using namespace std::chrono_literals;
  constexpr Duration kPingTimeout = 2100ms;  // long enough to count for the circuit breaker
  for (Duration pause = 700ms;; pause = 5s) {
    KR_CO_CHECK(co_await net::sleep_for(pause));
    if (const std::scoped_lock lock(state->mutex); state->run == nullptr) co_return Result<>();
    const auto pinged = co_await net::with_deadline(kPingTimeout, place.backend->ping(place.absent_key()));
    const std::scoped_lock lock(state->mutex);
    if (state->run == nullptr) co_return Result<>();
    state->run->stalled =
        !pinged && (pinged.error().code == Code::kDeadlineExceeded || pinged.error().code == Code::kUnavailable);
    state->run->changed.notify();
  }
}

}  // namespace kraken::blobs
