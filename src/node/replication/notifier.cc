#include "src/node/replication/notifier.h"

#include <algorithm>
#include <map>
#include <set>

#include "src/base/log.h"
#include "src/base/problems.h"
#include "src/node/metadata/pages.h"
#include "src/node/replication/endpoint_client.h"

namespace kraken::replication {
namespace {

using metadata::ShardId;
using metadata::state::Task;
using metadata::state::TaskKind;

/// An endpoint that was just added is in one node's configuration before it is in another's.
constexpr Duration kUnknownEndpointKeep = std::chrono::hours(1);
/// After so many rejections of one event, later events are sent without it.
constexpr int kRejectionsMax = 3;
constexpr std::size_t kRejectedMax = 1000;

}  // namespace

struct Notifier::Impl {
  /// It exists from an endpoint's first event until that has had none for a `look_interval`.
  struct Lane {
    EndpointClient client;
    std::set<ShardId> due = {};                                                   // that have something to tell
    ShardId last{};                                                               // that was looked at
    std::map<std::pair<ShardId, metadata::state::TaskKey>, int> rejections = {};  // at most kRejectedMax
    bool is_running = false;
  };

  Impl(Options options_, policy::Latest<Endpoints> endpoints_, metadata::Client& metadata_, http::Client& client_,
       jobs::Leadership& leadership_, net::Workers& workers, net::Loop& loop_)
      : options(std::move(options_)),
        endpoints(std::move(endpoints_)),
        metadata(metadata_),
        client(client_),
        leadership(leadership_),
        loop(loop_),
        scope(workers, loop_.executor()) {
    scope.add({.name = "notifications",
               .step = [this] { return look(); },
               .pause = [this] { return look_at - system_clock().monotonic(); },
               .woken_by = &event});
    scope.add(
        leadership_.follow("notifications.leadership", [this](ShardId shard, bool /*leads*/) { mark_due(shard); }));
    scope.add(
        {.name = "notifications.unknown", .step = [this] { return drop_unknown(); }, .every = kUnknownEndpointKeep});
  }

  void mark_due(ShardId shard);
  net::Task<void> look();
  net::Task<void> start_lanes(ShardId shard);
  net::Task<void> run(Lane& lane);
  net::Task<void> tell(Lane& lane, ShardId shard);
  net::Task<void> send(Lane& lane, ShardId shard, const Task& task, Duration age) const;
  net::Task<void> finish(ShardId shard, const Task& task) const;
  net::Task<void> drop_unknown();

  const Options options;
  const policy::Latest<Endpoints> endpoints;
  metadata::Client& metadata;
  http::Client& client;
  const jobs::Leadership& leadership;
  net::Loop& loop;
  net::Event event;
  ProblemReporter problems{ProblemCode::kContent, ProblemSubject::shared("webhooks")};
  std::set<ShardId> due;                           // that may have something to tell
  MonotonicTime look_at{};                         // when every led shard is due again
  std::map<std::string, Lane, std::less<>> lanes;  // by target
  net::WorkerScope scope;                          // last
};

void Notifier::Impl::mark_due(ShardId shard) {
  if (!leadership.leads(shard)) return;
  due.insert(shard);
  event.notify();
}

/// Reads each due shard once for all endpoints, so that those without events cost nothing.
net::Task<void> Notifier::Impl::look() {
  if (const MonotonicTime now = system_clock().monotonic(); now >= look_at) {
    for (const ShardId led : leadership.shards()) due.insert(led);
    look_at = now + options.look_interval;
    std::erase_if(lanes, [](const auto& lane) { return !lane.second.is_running; });
  }
  const std::set<ShardId> shards = std::exchange(due, {});
  if (endpoints()->empty() || metadata.pauses().outbound) co_return Result<>();
  Result<> result;
  for (const ShardId shard : shards) {
    auto started = co_await start_lanes(shard);
    if (result) result = std::move(started);
  }
  if (!result) look_at = std::min(look_at, system_clock().monotonic() + options.retry);
  co_return result;
}

net::Task<void> Notifier::Impl::start_lanes(ShardId shard) {
  const auto known = endpoints();
  const metadata::state::ListTasks waiting{.runnable = true, .kind = TaskKind::kNotify, .after = {}};
  for (metadata::Pages pages(metadata, shard, waiting, metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const Task& task : page.tasks) {
      const EndpointPtr endpoint = known->find(task.row.target_name());
      if (endpoint == nullptr) continue;
      Lane& lane = lanes.try_emplace(endpoint->target(), EndpointClient(endpoint, client, options.retry)).first->second;
      lane.due.insert(shard);
      if (!std::exchange(lane.is_running, true)) scope.spawn("notifications.lane", run(lane));
    }
  }
  co_return Result<>();
}

/// Takes the due shards in turn. It rests after a failure, and new events do not shorten that.
net::Task<void> Notifier::Impl::run(Lane& lane) {
  while (!lane.due.empty()) {
    auto next = lane.due.upper_bound(lane.last);
    if (next == lane.due.end()) next = lane.due.begin();
    const ShardId shard = lane.last = *next;
    lane.due.erase(next);
    const std::string name = lane.client.endpoint().settings.name;
    const std::string key = fmt::format("{}/{}", name, shard.value());
    Result<> done;
    if (leadership.leads(shard) && !metadata.pauses().outbound) done = co_await tell(lane, shard);
    if (done) {
      problems.resolve(key);
      continue;
    }
    if (done.error().code == Code::kCancelled) co_return done;
    const Duration rest = lane.client.failed(done.error());
    problems.raise(key, fmt::format("events for webhook {} are delayed: {}", name, done.error().detail),
                   rest + std::chrono::minutes(1));
    lane.due.insert(shard);
    KR_CO_CHECK(co_await net::sleep_for(rest));
  }
  lane.is_running = false;
  co_return Result<>();
}

/// All that the shard has for the endpoint, in the order in which it happened.
net::Task<void> Notifier::Impl::tell(Lane& lane, ShardId shard) {
  const metadata::state::ListTasks waiting{.runnable = true, .kind = TaskKind::kNotify, .after = {}};
  Result<> result;
  for (metadata::Pages pages(metadata, shard, waiting, metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const Task& task : page.tasks) {
      if (task.row.target_name() != lane.client.endpoint().target()) continue;
      // A long backlog must not keep going to an endpoint that was changed or removed.
      const auto known = endpoints();
      const EndpointPtr endpoint = known->find(task.row.target_name());
      if (endpoint == nullptr) co_return result;
      lane.client.follow(endpoint);
      const Duration age = std::max(page.now - task.row.created, Duration::zero());
      if (age > options.keep) {
        count_dropped(*endpoint);
        log::warn("notifications.dropped",
                  "endpoint={} repository={} what=\"the event expired before it could be delivered\"",
                  lane.client.endpoint().settings.name, task.row.repository);
      } else if (known->covers(endpoint, task.row.repository)) {
        const auto sent = co_await send(lane, shard, task, age);
        if (!sent) {
          if (lane.rejections.size() >= kRejectedMax) lane.rejections.clear();
          if (sent.error().code != Code::kDenied || ++lane.rejections[{shard, task.key}] < kRejectionsMax)
            co_return sent;
          result = sent;
          continue;
        }
      }
      lane.rejections.erase({shard, task.key});
      KR_CO_CHECK(co_await finish(shard, task));
    }
  }
  co_return result;
}

net::Task<void> Notifier::Impl::send(Lane& lane, ShardId shard, const Task& task, Duration age) const {
  const auto& row = task.row;
  const bool is_push = row.manifest != Digest();
  Event told{.id = fmt::format("{}.{}", shard.value(), task.key.id()),
             .happened = system_clock().wall() - std::chrono::duration_cast<WallTime::duration>(age),
             .action = is_push ? Action::kPush : Action::kDelete,
             .repository = row.repository,
             .tag = row.tag.str().empty() ? std::nullopt : std::optional(row.tag),
             .digest = is_push ? row.manifest : row.digest,
             .media_type = {},
             .request = decode_request(row.target)};
  if (is_push) {
    KR_CO_TRY(const auto found, co_await metadata.manifests.get(row.repository, told.digest, metadata::Read::kLocal));
    if (found.row) {
      if (!lane.client.endpoint().hears_of(found.row->media_type)) co_return Result<>();
      told.media_type = found.row->media_type;
      told.size = found.row->size;
    }
  }
  co_return co_await lane.client.send({&told, 1}, options.sender());
}

net::Task<void> Notifier::Impl::finish(ShardId shard, const Task& task) const {
  auto finished = co_await metadata.tasks.finish(shard, task.key, task.row.revision);
  if (!finished && finished.error().code == Code::kNotFound) co_return Result<>();
  co_return finished;
}

/// What is left for endpoints that the policy no longer has.
net::Task<void> Notifier::Impl::drop_unknown() {
  Result<> result;
  for (const ShardId shard : leadership.shards()) {
    const auto page = co_await metadata.tasks.list(shard, {.runnable = true, .kind = TaskKind::kNotify, .after = {}});
    if (!page) result = std::unexpected(page.error());
    for (const Task& task : page ? page->tasks : std::vector<Task>()) {
      if (endpoints()->find(task.row.target_name()) || page->now - task.row.created < kUnknownEndpointKeep) continue;
      KR_CO_CHECK(co_await finish(shard, task));
    }
  }
  co_return result;
}

Notifier::Notifier(Options options, policy::Latest<Endpoints> endpoints, metadata::Client& metadata,
                   http::Client& client, jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop)
    : impl_(std::make_shared<Impl>(std::move(options), std::move(endpoints), metadata, client, leadership, workers,
                                   loop)) {}

Notifier::~Notifier() { impl_->scope.stop_and_wait(); }  // a posted wake() may keep the Impl for a moment

void Notifier::wake(ShardId shard) {
  if (!impl_->endpoints()->empty()) impl_->loop.post([impl = impl_, shard] { impl->mark_due(shard); });
}

}  // namespace kraken::replication
