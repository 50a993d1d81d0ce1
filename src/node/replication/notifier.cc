#include "src/node/replication/notifier.h"

#include <algorithm>
#include <map>
#include <set>

#include "src/base/log.h"
#include "src/base/problems.h"
#include "src/node/metadata/pages.h"
#include "src/node/replication/endpoint_client.h"

namespace kraken::remotes {
namespace {

using metadata::ShardId;
using metadata::state::Task;
using metadata::state::TaskKind;

/// An endpoint that was just added is in one node's configuration before it is in another's.
constexpr Duration kUnknownKeep = std::chrono::hours(1);
/// After so many rejections of one event, later events are sent without it.
constexpr int kRejectionsMax = 3;
constexpr std::size_t kRejectedMax = 1000;

}  // namespace

struct Notifier::Impl {
  struct Lane {
    EndpointClient client;
    std::set<ShardId> due = {};                                                   // that may have something to tell
    ShardId last{};                                                               // that was looked at
    MonotonicTime look_at{};                                                      // when every led shard is due again
    std::map<std::pair<ShardId, metadata::state::TaskKey>, int> rejections = {};  // at most kRejectedMax
  };

  Impl(Options options_, const Endpoints& endpoints_, metadata::Client& metadata_, http::Client& client,
       jobs::Leadership& leadership_, net::Workers& workers, net::Loop& loop_)
      : options(std::move(options_)),
        endpoints(endpoints_),
        metadata(metadata_),
        leadership(leadership_),
        loop(loop_),
        scope(workers, loop_.executor()) {
    for (const Endpoint& endpoint : endpoints.all()) {
      auto made = EndpointClient::make(endpoint, client, options.retry);
      if (!made) {
        log::error("notifications.endpoint_not_used", "endpoint={} error=\"{}\"", endpoint.settings.name,
                   made.error().detail);
        continue;
      }
      lanes.push_back(std::make_unique<Lane>(*std::move(made)));
      add_worker(*lanes.back());
    }
    scope.add(
        leadership_.follow("notifications.leadership", [this](ShardId shard, bool /*leads*/) { mark_due(shard); }));
    scope.add({.name = "notifications.unknown", .step = [this] { return drop_unknown(); }, .every = kUnknownKeep});
  }

  void add_worker(Lane& lane);
  void mark_due(ShardId shard);
  net::Task<void> tell_next(Lane& lane);
  net::Task<void> tell(Lane& lane, ShardId shard);
  net::Task<void> send(Lane& lane, ShardId shard, const Task& task, Duration age) const;
  net::Task<void> finish(ShardId shard, const Task& task) const;
  net::Task<void> drop_unknown();

  const Options options;
  const Endpoints& endpoints;
  metadata::Client& metadata;
  const jobs::Leadership& leadership;
  net::Loop& loop;
  net::Event event;
  ProblemReporter problems{ProblemCode::kContent, ProblemSubject::shared("webhooks")};
  std::vector<std::unique_ptr<Lane>> lanes;
  net::WorkerScope scope;  // last
};

void Notifier::Impl::add_worker(Lane& lane) {
  const auto pause = [&lane] {
    return lane.due.empty() ? lane.look_at - system_clock().monotonic() : net::Worker::kAtOnce;
  };
  scope.add({.name = "notifications/" + lane.client.endpoint().settings.name,
             .step = [this, &lane] { return tell_next(lane); },
             .pause = pause,
             .woken_by = &event});
}

void Notifier::Impl::mark_due(ShardId shard) {
  if (!leadership.leads(shard)) return;
  for (const auto& lane : lanes) lane->due.insert(shard);
  event.notify();
}

/// Takes the due shards in turn. The step includes the rest after a failure, because new events must not shorten it.
net::Task<void> Notifier::Impl::tell_next(Lane& lane) {
  if (const MonotonicTime now = system_clock().monotonic(); now >= lane.look_at) {
    for (const ShardId led : leadership.shards()) lane.due.insert(led);
    lane.look_at = now + options.look_interval;
  }
  if (lane.due.empty()) co_return Result<>();
  auto next = lane.due.upper_bound(lane.last);
  if (next == lane.due.end()) next = lane.due.begin();
  const ShardId shard = lane.last = *next;
  lane.due.erase(next);
  if (!leadership.leads(shard) || metadata.pauses().outbound) co_return Result<>();
  const auto done = co_await tell(lane, shard);
  const auto& endpoint = lane.client.endpoint().settings;
  const std::string key = fmt::format("{}/{}", endpoint.name, shard.value());
  if (done) problems.resolve(key);
  if (done || done.error().code == Code::kCancelled) co_return done;
  const Duration rest = lane.client.failed(done.error());
  problems.raise(key, fmt::format("events for webhook {} are delayed: {}", endpoint.name, done.error().detail),
                 rest + std::chrono::minutes(1));
  lane.due.insert(shard);
  co_return co_await net::sleep_for(rest);
}

/// All that the shard has for the endpoint, in the order in which it happened.
net::Task<void> Notifier::Impl::tell(Lane& lane, ShardId shard) {
  const metadata::state::ListTasks due{.runnable = true, .kind = TaskKind::kNotify, .after = {}};
  Result<> result;
  for (metadata::Pages pages(metadata, shard, due, metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const Task& task : page.tasks) {
      if (task.row.target_name() != lane.client.endpoint().target()) continue;
      const Duration age = std::max(page.now - task.row.created, Duration::zero());
      if (age > options.keep) {
        lane.client.dropped();
        log::warn("notifications.dropped",
                  "endpoint={} repository={} what=\"the event expired before it could be delivered\"",
                  lane.client.endpoint().settings.name, task.row.repository.str());
      } else {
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

/// What is left for endpoints that are in the configuration no more.
net::Task<void> Notifier::Impl::drop_unknown() {
  Result<> result;
  for (const ShardId shard : leadership.shards()) {
    const auto page = co_await metadata.tasks.list(shard, {.runnable = true, .kind = TaskKind::kNotify, .after = {}});
    if (!page) result = std::unexpected(page.error());
    for (const Task& task : page ? page->tasks : std::vector<Task>()) {
      const auto names = [&](const Endpoint& endpoint) { return endpoint.target() == task.row.target_name(); };
      if (std::ranges::any_of(endpoints.all(), names) || page->now - task.row.created < kUnknownKeep) continue;
      KR_CO_CHECK(co_await finish(shard, task));
    }
  }
  co_return result;
}

Notifier::Notifier(Options options, const Endpoints& endpoints, metadata::Client& metadata, http::Client& client,
                   jobs::Leadership& leadership, net::Workers& workers, net::Loop& loop)
    : impl_(std::make_shared<Impl>(std::move(options), endpoints, metadata, client, leadership, workers, loop)) {}

Notifier::~Notifier() { impl_->scope.stop_and_wait(); }  // a posted wake() may keep the Impl for a moment

void Notifier::wake(ShardId shard) {
  if (!impl_->lanes.empty()) impl_->loop.post([impl = impl_, shard] { impl->mark_due(shard); });
}

}  // namespace kraken::remotes
