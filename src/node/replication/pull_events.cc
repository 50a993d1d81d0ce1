#include "src/node/replication/pull_events.h"

#include <algorithm>
#include <deque>

#include "src/base/rng.h"
#include "src/node/replication/endpoint_client.h"

namespace kraken::replication {

struct PullEvents::Lane {
  EndpointClient client;
  std::deque<Event> waiting = {};
};

PullEvents::PullEvents(Options options, policy::Latest<Endpoints> endpoints, http::Client& client,
                       net::Workers& workers, net::Loop& loop)
    : options_(std::move(options)),
      endpoints_(std::move(endpoints)),
      client_(client),
      run_(fmt::format("{:016x}", random_seed())),
      scope_(workers, loop.executor()) {}

PullEvents::~PullEvents() = default;

void PullEvents::add(const Pull& pull, WallTime time) {
  for (const EndpointPtr& endpoint : endpoints_()->of(pull)) {
    Event event{.id = fmt::format("{}.{}", run_, ++count_),
                .happened = time,
                .action = Action::kPull,
                .repository = pull.repository,
                .tag = pull.tag,
                .digest = pull.digest,
                .media_type = pull.media_type,
                .size = pull.size,
                .request = pull.request};
    const std::scoped_lock lock(mutex_);
    std::unique_ptr<Lane>& lane = lanes_[endpoint->target()];
    if (lane == nullptr) {
      lane = std::make_unique<Lane>(EndpointClient(endpoint, client_, options_.retry));
      scope_.spawn("notifications.pulls", run(*lane));
    }
    if (lane->waiting.size() < options_.waiting_max) {
      lane->waiting.push_back(std::move(event));
    } else {
      count_dropped(*endpoint);
    }
  }
}

/// The endpoint's client logs and counts a failed request, and chooses the pause.
net::Task<void> PullEvents::run(Lane& lane) {
  const std::string target = lane.client.endpoint().target();
  for (Duration pause = options_.interval;;) {
    KR_CO_CHECK(co_await net::sleep_for(pause));
    const auto known = endpoints_();
    const EndpointPtr endpoint = known->find(target);
    {
      const std::scoped_lock lock(mutex_);
      if (endpoint == nullptr || *endpoint != lane.client.endpoint())
        std::erase_if(lane.waiting, [&](const Event& event) {
          return endpoint == nullptr || !endpoint->hears(Action::kPull) || !known->covers(endpoint, event.repository);
        });
      if (lane.waiting.empty()) {
        lanes_.erase(target);
        co_return Result<>();
      }
    }
    lane.client.follow(endpoint);
    const auto has_more = co_await tell(lane);
    if (!has_more && has_more.error().code == Code::kCancelled) KR_CO_CHECK(has_more);
    pause = !has_more ? lane.client.failed(has_more.error()) : *has_more ? Duration() : options_.interval;
  }
}

net::Task<bool> PullEvents::tell(Lane& lane) {
  std::vector<Event> events;
  {
    const std::scoped_lock lock(mutex_);
    const std::size_t count = std::min(lane.waiting.size(), options_.together_max);
    events.assign(lane.waiting.begin(), lane.waiting.begin() + static_cast<std::ptrdiff_t>(count));
  }
  KR_CO_CHECK(co_await lane.client.send(events, options_.sender()));
  const std::scoped_lock lock(mutex_);
  lane.waiting.erase(lane.waiting.begin(), lane.waiting.begin() + static_cast<std::ptrdiff_t>(events.size()));
  co_return !lane.waiting.empty();
}

}  // namespace kraken::replication
