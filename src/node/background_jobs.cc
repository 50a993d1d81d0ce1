#include "src/node/background_jobs.h"

#include "config/host.h"
#include "src/base/file.h"
#include "src/base/ttl_cache.h"
#include "src/net/identity.h"
#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/backends/backing.h"
#include "src/node/blobs/upkeep/disk.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/metadata/tag_history.h"

namespace kraken::node {
namespace {

using namespace std::chrono_literals;

/// Pull times must be finer than the shortest period that depends on them.
upkeep::PullNotes::Options pull_note_options(const config::NodeConfig::Gc& gc) {
  upkeep::PullNotes::Options options;
  options.day = std::min(options.day, (gc.hold + gc.grace) / 2);
  if (gc.cache_expiry > 0s) options.day = std::clamp<Duration>(gc.cache_expiry / 4, 1s, options.day);
  options.write_interval = std::min(options.write_interval, options.day / 4);
  options.look_interval = std::min(options.look_interval, options.write_interval);
  return options;
}

/// Every change of a document rewrites the document's own row.
net::Task<> catch_up(const policy::Live* live) {
  KR_CO_CHECK(co_await live->current({metadata::kDocuments.of(), metadata::kReviews.of()}));
  co_return Result<>();
}

}  // namespace

Result<> BackgroundJobs::open() {
  const policy::Live& live = *metadata_.policy;
  const auto rules =
      live.derive<upkeep::RetentionRules, policy::Retention, config::ProtectRule>(upkeep::RetentionRules::from);
  auto note_options = pull_note_options(config_.gc);
  note_options.has_backends = [this] { return external_.backends->is_used(); };
  // Scopes stop in the reverse order of their creation, so pulls are noted until the jobs have ended.
  pull_notes = std::make_unique<upkeep::PullNotes>(note_options, *metadata_.client, workers_, *runtime_.jobs_loop);
  pull_record = std::make_unique<upkeep::PullRecord>(upkeep::PullRecord::Options(), *metadata_.client, workers_,
                                                     *runtime_.jobs_loop);
  runner = std::make_unique<jobs::Runner>(runtime_.label, *metadata_.client, workers_, runtime_.jobs_loop->executor());
  scheduler = std::make_unique<jobs::Scheduler>(*runner, *metadata_.client, led_shards, workers_);
  upkeep::CacheExpiry::Options expiry{.period = config_.gc.cache_expiry,
                                      .is_disabled = config_.gc.cache_expiry_disabled || config_.gc.disabled,
                                      .pulls_lag = note_options.day + 2 * note_options.write_interval};
  expiry.has_retention = [rules](const Repository& repository) { return rules()->looks_at_tags(repository); };
  expiry.can_fetch = std::bind_front(&catalog::BackendImporter::can_fetch, storage_.catalog->importer());
  expiry.has_upstream = [this] { return blobs::has_upstream(*external_.backends); };
  cache_expiry = std::make_unique<upkeep::CacheExpiry>(std::move(expiry), *storage_.catalog);
  leftovers = std::make_unique<upkeep::Leftovers>(*metadata_.client, external_.backends.get(), config_.gc.history);
  retention = std::make_unique<upkeep::Retention>(rules, *storage_.catalog, cache_expiry.get(),
                                                  std::bind_front(catch_up, &live),
                                                  [this] { return storage_.blobs->disk.push_load(); });
  executor = std::make_unique<upkeep::Executor>(
      upkeep::Options{.collects = !config_.gc.disabled,
                      .on_failure = std::bind_front(&BackgroundJobs::task_failed, this)},
      *metadata_.client, *storage_.blobs, led_shards, workers_, *runtime_.jobs_loop);
  purge = std::make_unique<upkeep::Purge>(upkeep::WriteBack::Options{}.late_max, *metadata_.client,
                                          external_.backends.get());
  purge->add_to(*executor);
  const auto write_blob = [this](Digest digest, std::string backend) {
    return write_back_blob(digest, std::move(backend));
  };
  versions = std::make_unique<catalog::BackendVersions>(*external_.backends, *storage_.catalog);
  write_back = std::make_unique<upkeep::WriteBack>(
      upkeep::WriteBack::Options{.read = storage_.manifest_reader(),
                                 .write_version = std::bind_front(&catalog::BackendVersions::write, versions.get()),
                                 .has_led = std::bind_front(&jobs::Leadership::has_led, &led_shards)},
      *storage_.catalog, write_blob, *external_.backends);
  write_back->add_to(*executor);
  backend_repair = std::make_unique<upkeep::BackendRepair>(*storage_.catalog, *external_.backends);
  const replication::Content content(*storage_.catalog, *storage_.content, *runtime_.pool);
  replication_.add_to(*executor);
  comparison = std::make_unique<replication::Comparison>(replication_, content, *runtime_.jobs_loop);
  const auto own = [this] { return sender(); };
  notifier = std::make_unique<replication::Notifier>(replication::Notifier::Options{.sender = own}, storage_.endpoints,
                                                     *metadata_.client, *external_.client, led_shards, workers_,
                                                     *runtime_.jobs_loop);
  pull_events =
      std::make_unique<replication::PullEvents>(replication::PullEvents::Options{.sender = own}, storage_.endpoints,
                                                *external_.client, workers_, *runtime_.jobs_loop);
  pulls = std::make_unique<replication::Pulls>(
      replication::Pulls::Deps{*pull_notes, *pull_record, *pull_events, *metadata_.client, runtime_.gate.get(),
                               config_.gc.scanners},
      workers_, *runtime_.jobs_loop);
  make_repair();
  make_backup();
  add_schedules();
  if (metadata_.started_empty)
    scope_.add({.name = "defaults",
                .step = [this] { return set_new_cluster_defaults(); },
                .first = net::Worker::kAtOnce,
                .retry = Backoff{1s, 1s}});
  scope_.add(
      {.name = "caches.sweep", .step = net::blocking_step(*runtime_.pool, sweep_caches), .every = kCacheSweepInterval});
  metadata_.set_listener(this);
  return {};
}

void BackgroundJobs::set_registry_names(std::vector<std::string> names) {
  const std::scoped_lock lock(names_mutex_);
  registry_names_ = std::move(names);
}

replication::Sender BackgroundJobs::sender() const {
  std::string host = config_.node.host;
  if (config::is_loopback(host) || config::is_every_address(host))
    if (std::string told = runtime_.own_address->told().text; !told.empty()) host = std::move(told);
  const std::scoped_lock lock(names_mutex_);
  return replication::sender_of(registry_names_, host, config_.proxy.port, runtime_.certificates->server() != nullptr);
}

void BackgroundJobs::add_schedules() {
  const auto why_paused = [this]() -> std::string {
    const std::string_view paused = metadata_.client->pauses().deletion;
    return paused.empty() ? retention->why_off() : std::string(paused);
  };
  scheduler->add({.kind = "retention",
                  .first = policy::kReviewTime,
                  .settings = [this] { return metadata_.policy->snapshot()->file_deletion(); },
                  .why_paused = why_paused,
                  .job = std::bind_front(&upkeep::Retention::run_scheduled, retention.get())});
  const auto expire = [this](jobs::Run&, kv::ShardId shard) {
    return metadata::expire_tag_history(*metadata_.client, shard, config_.gc.history);
  };
  const Duration history = std::clamp<Duration>(config_.gc.history, 1min, 6h);
  scheduler->add({.kind = "tag-history", .first = history, .interval = history, .job = expire});
  const auto why_no_cleanup = [this]() -> std::string {
    const metadata::Client& client = *metadata_.client;
    const bool is_paused = config_.gc.disabled || !client.pauses().deletion.empty() || client.references_lost();
    return is_paused ? "garbage collection is paused" : "";
  };
  const Duration cleanup = std::clamp<Duration>(config_.gc.hold + config_.gc.grace, 1min, 24h);
  scheduler->add({.kind = "metadata-cleanup",
                  .first = cleanup,
                  .interval = cleanup,
                  .why_paused = why_no_cleanup,
                  .job = std::bind_front(&BackgroundJobs::clean_up, this)});
  const Duration expiry = std::max<Duration>(pull_note_options(config_.gc).day, 1min);
  scheduler->add({.kind = "cache-expiry",
                  .first = expiry,
                  .interval = expiry,
                  .why_paused = why_no_cleanup,
                  .job = std::bind_front(&upkeep::CacheExpiry::expire, cache_expiry.get())});
  scheduler->add_for_cluster(backup->schedule());
  scheduler->add({.kind = "replicate",
                  .subjects = [this] { return replication_.names(); },
                  .job = std::bind_front(&replication::Comparison::run_scheduled, comparison.get())});
}

net::Task<void> BackgroundJobs::set_new_cluster_defaults() {
  while (metadata_.groups->ring()->epoch == 0) KR_CO_CHECK(co_await net::sleep_for(100ms));
  if (metadata_.groups->ring()->epoch == 1) KR_CO_CHECK(co_await cache_expiry->set_default());
  co_return Result<>();
}

net::Task<void> BackgroundJobs::clean_up(jobs::Run& run, kv::ShardId shard) const {
  if (shard == metadata_.shards.at(0)) KR_CO_CHECK(co_await scheduler->forget_unused());
  KR_CO_CHECK(co_await upkeep::expire_pulls(*metadata_.client, shard));
  co_return co_await leftovers->remove(run, shard);
}

bool BackgroundJobs::task_failed(kv::ShardId shard, const metadata::state::TaskRow& task) {
  using enum metadata::state::TaskKind;
  if (task.kind == kCopy) {
    repair->recheck(shard, task.digest);
    return repair->status().without_copy > 0;
  }
  if (task.kind == kReplicateTag)
    return replication_.remote(task.target) != nullptr;  // a remote reports its own backlog
  return write_back && write_back->failing().contains(write_back->backend_of(task));
}

void BackgroundJobs::make_repair() {
  pins = std::make_unique<upkeep::PinKeeper>(
      *storage_.catalog, *storage_.blobs, metadata_.settings, [this] { repair->request(); }, led_shards, workers_,
      *runtime_.jobs_loop);
  upkeep::RepairOptions options;
  options.is_pinned = std::bind_front(&upkeep::PinKeeper::is_pinned, pins.get());
  options.copies_max = config_.repair.copies_max;
  options.bytes_per_second = config_.repair.bytes_per_second;
  options.records_per_second = config_.repair.records_per_second;
  options.interval = config_.repair.interval;
  options.evicts_idle_blobs = !config_.blobs.eviction.disabled && config_.blobs.eviction.idle > Duration::zero();
  repair = std::make_unique<upkeep::Repair>(
      options, *metadata_.client, *storage_.blobs, led_shards, workers_, runtime_.loops->next(),
      [this](kv::ShardId shard, std::uint64_t epoch) { return report_satisfied(shard, epoch); });
  blobs::ScrubberOptions scrub;
  scrub.interval = config_.blobs.scrub_interval;
  scrub.records_per_second = config_.blobs.scrub_records_per_second;
  scrub.orphans = [this] { return storage_.orphans(); };
  scrub.returned = [this] { storage_.bind_blobs(); };
  scrubber = std::make_unique<blobs::Scrubber>(std::move(scrub), *metadata_.client, *storage_.blobs, *storage_.files,
                                               *runtime_.pool, workers_, runtime_.loops->next());
  hash_scrubber =
      std::make_unique<blobs::HashScrubber>(blobs::HashScrubber::Options{.position_file = config_.blobs.path + "/scrub",
                                                                         .period = config_.blobs.scrub_period,
                                                                         .interval = config_.blobs.scrub_interval},
                                            *storage_.blobs, *storage_.files, workers_, *runtime_.jobs_loop);
  const auto& eviction = config_.blobs.eviction;
  if (eviction.disabled) return;
  evictor = std::make_unique<blobs::Evictor>(
      blobs::EvictorOptions{.above = eviction.above,
                            .down_to = eviction.down_to,
                            .idle = eviction.idle,
                            .interval = eviction.interval,
                            .backends = external_.backends.get(),
                            .pinned = [this] { return upkeep::pinned_blobs(*metadata_.client); },
                            .orphans = [this] { return storage_.orphans(); }},
      *metadata_.client, *storage_.blobs, *storage_.files, *runtime_.pool, workers_, runtime_.loops->next());
}

void BackgroundJobs::make_backup() {
  backup::Cluster cluster{
      .config = config_,
      .label = runtime_.label,
      .name = net::Identity::parse(runtime_.certificates->identity()).value_or(net::Identity()).cluster,
      .metadata = *metadata_.client,
      .catalog = *storage_.catalog,
      .groups = *metadata_.groups,
      .store = *metadata_.store,
      .blobs = *storage_.blobs,
      .content = *storage_.content,
      .scrubber = *hash_scrubber,
      .backends = external_.backends.get(),
      .replication = replication_,
      .comparison = *comparison,
      .retention = *retention,
      .runner = *runner,
      .internal = *runtime_.client,
      .external = *external_.client,
      .nodes = metadata_.nodes,
      .write_back = std::bind_front(&BackgroundJobs::write_back_blob, this)};
  backup = std::make_unique<backup::Service>(std::move(cluster), metadata_.backup_state, metadata_.settings, workers_,
                                             runtime_.jobs_loop->executor());
}

void BackgroundJobs::tasks_added(kv::ShardId shard) {
  executor->wake(shard);
  notifier->wake(shard);
}

net::Task<void> BackgroundJobs::write_back_blob(Digest digest, std::string backend) {
  KR_CO_CHECK(co_await backup->before_write_back(backend));
  KR_CO_CHECK(co_await purge->claim(backend));
  co_return co_await storage_.blobs->cache.write_back(digest, std::move(backend));
}

net::Task<void> BackgroundJobs::report_satisfied(kv::ShardId shard, std::uint64_t epoch) {
  const auto adopted = metadata_.groups->ring();
  if (adopted->epoch != epoch || adopted->settled) co_return Result<>();
  co_return co_await metadata_.groups->report_satisfied(shard, epoch);
}

}  // namespace kraken::node
