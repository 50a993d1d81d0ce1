#include "storage/backend/upstream_watch.h"

#include "src/base/backoff.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "storage/backend/backends.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCheckMax = 20s;
constexpr Backoff kUnreachable{2s, 30s};
constexpr Backoff kRefused{1min, 15min};  // wrong passwords can lock the account

}  // namespace

net::Task<void> UpstreamWatch::look(const Place& place, Watched& watched) {
  const Backend::Requests before = std::exchange(watched.seen, place.backend->requests());
  const bool has_failed = watched.seen.failed != before.failed;
  watched.is_due |= has_failed;
  if (watched.seen.succeeded != before.succeeded) {
    watched.problem.clear();
    if (!has_failed) watched = {.seen = watched.seen, .check_at = watched.check_at, .is_due = false};
  }
  if (!watched.is_due || system_clock().monotonic() < watched.check_at) co_return Result<>();

  const auto checked = co_await net::with_deadline(kCheckMax, place.backend->check_login(), "the check");
  if (!checked && checked.error().code == Code::kCancelled) co_return checked;
  watched.is_due = !checked;
  const bool is_refused = !checked && checked.error().is_refusal() && checked.error().code != Code::kUnavailable;
  watched.pause = checked ? kUnreachable.max / 3 : (is_refused ? kRefused : kUnreachable).next(watched.pause);
  watched.check_at = system_clock().monotonic() + watched.pause;
  const std::string problem = checked ? ""
                                      : fmt::format("{} cannot be used, so only cached images are served: {}",
                                                    place.title(), checked.error().detail);
  if (!checked && problem != watched.problem)
    log::warn("backend.unusable", "backend={} error=\"{}\"", place.name, checked.error().detail);
  watched.problem = problem;
  co_return Result<>();
}

net::Worker UpstreamWatch::watch() {
  return {.name = "backends.upstreams",
          .step = [this] { return look_at_all(); },
          .every = 1s,
          .first = net::Worker::kAtOnce};
}

net::Task<void> UpstreamWatch::look_at_all() {
  std::vector<const Place*> places = backends_.places();
  std::erase_if(places, [](const Place* one) {
    return one->is_written || one->layout.lists_repositories() || one->backend->hub() != nullptr;
  });
  std::vector<net::Task<void>> looks;
  for (const Place* place : places) looks.push_back(look(*place, watched_[place]));
  for (const auto& looked : co_await net::parallel(std::move(looks), 16)) KR_CO_CHECK(looked);
  const std::scoped_lock lock(mutex_);
  unusable_.clear();
  for (const Place* place : places)
    if (!watched_[place].problem.empty()) unusable_.emplace(place, watched_[place]);
  co_return Result<>();
}

std::map<std::string, std::string> UpstreamWatch::problems() const {
  const std::scoped_lock lock(mutex_);
  std::map<std::string, std::string> problems;
  for (const auto& [place, watched] : unusable_)
    if (place->backend->requests().succeeded == watched.seen.succeeded) problems.emplace(place->name, watched.problem);
  return problems;
}

}  // namespace kraken::backend
