#include "src/node/replication/pull_events.h"

#include <algorithm>
#include <deque>
#include <mutex>

#include "src/base/rng.h"
#include "src/node/replication/endpoint_client.h"

namespace kraken::remotes {

struct PullEvents::Lane {
  explicit Lane(EndpointClient made) : client(std::move(made)) {}
  EndpointClient client;
  Duration pause = std::chrono::seconds(1);
  std::mutex mutex;
  std::deque<Event> waiting;  // by mutex
};

PullEvents::PullEvents(Options options, const Endpoints& endpoints, http::Client& client, net::Workers& workers,
                       net::Loop& loop)
    : options_(std::move(options)), run_(fmt::format("{:016x}", random_seed())), scope_(workers, loop.executor()) {
  for (const Endpoint& endpoint : endpoints.all()) {
    if (!endpoint.settings.pulls) continue;
    // Where its URL leads nowhere, the notifier has said so.
    auto made = EndpointClient::make(endpoint, client, options_.retry);
    if (!made) continue;
    Lane& lane = *lanes_.emplace_back(std::make_unique<Lane>(*std::move(made)));
    scope_.add({.name = "notifications.pulls/" + endpoint.settings.name,
                .step = [this, &lane] { return step(lane); },
                .pause = [&lane] { return lane.pause; },
                .first = options_.interval});
  }
}

PullEvents::~PullEvents() = default;

void PullEvents::add(const Pull& pull, WallTime time) {
  for (const auto& lane : lanes_) {
    if (!lane->client.endpoint().hears(pull)) continue;
    Event event{.id = fmt::format("{}.{}", run_, ++count_),
                .happened = time,
                .action = Action::kPull,
                .repository = pull.repository,
                .tag = pull.tag,
                .digest = pull.digest,
                .media_type = pull.media_type,
                .size = pull.size,
                .request = pull.request};
    const std::scoped_lock lock(lane->mutex);
    if (lane->waiting.size() < options_.waiting_max) {
      lane->waiting.push_back(std::move(event));
    } else {
      lane->client.dropped();
    }
  }
}

/// A failed request is no failure of the worker: the endpoint's client logs and counts it, and chooses the pause.
net::Task<void> PullEvents::step(Lane& lane) {
  const auto told = co_await tell(lane);
  const bool has_failed = !told && told.error().code != Code::kCancelled;
  lane.pause = has_failed ? lane.client.failed(told.error()) : options_.interval;
  co_return Result<>();
}

net::Task<void> PullEvents::tell(Lane& lane) {
  for (;;) {
    std::vector<Event> events;
    {
      const std::scoped_lock lock(lane.mutex);
      const std::size_t count = std::min(lane.waiting.size(), options_.together_max);
      events.assign(lane.waiting.begin(), lane.waiting.begin() + static_cast<std::ptrdiff_t>(count));
    }
    if (events.empty()) co_return Result<>{};
    KR_CO_CHECK(co_await lane.client.send(events, options_.sender()));
    const std::scoped_lock lock(lane.mutex);
    lane.waiting.erase(lane.waiting.begin(), lane.waiting.begin() + static_cast<std::ptrdiff_t>(events.size()));
  }
}

}  // namespace kraken::remotes
