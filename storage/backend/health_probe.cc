#include "storage/backend/health_probe.h"

#include "src/net/deadline.h"
#include "storage/backend/backends.h"

namespace kraken::backend {
namespace {

constexpr Duration kInterval = std::chrono::seconds(5);
constexpr Duration kAnswerMax = std::chrono::seconds(3);

}  // namespace

net::Task<std::string> HealthProbe::ask_all() {
  for (const auto& place : backends_.places()) {
    if (!place->must_ready) continue;
    const auto found = co_await net::with_deadline(kAnswerMax, place->backend->stat(place->absent_key()));
    if (found || found.error().code == Code::kNotFound) continue;
    if (found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
    // An upstream may deny whatever is not there.
    if (found.error().code == Code::kDenied && !place->is_written) continue;
    co_return fmt::format("{} failed its health check: {}", place->title(), found.error().detail);
  }
  co_return std::string();
}

net::Worker HealthProbe::watch() {
  return {
      .name = "backends.health", .step = [this] { return probe(); }, .every = kInterval, .first = net::Worker::kAtOnce};
}

net::Task<void> HealthProbe::probe() {
  KR_CO_TRY(std::string waits_for, co_await ask_all());
  const std::scoped_lock lock(mutex_);
  not_ready_ = std::move(waits_for);
  co_return Result<>();
}

std::string HealthProbe::not_ready() const {
  const std::scoped_lock lock(mutex_);
  return not_ready_;
}

}  // namespace kraken::backend
