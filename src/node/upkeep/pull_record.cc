#include "src/node/upkeep/pull_record.h"

#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/pages.h"

namespace kraken::upkeep {
namespace {

namespace state = metadata::state;

metrics::Counter& recorded_count(const std::string& result) {
  return metrics::counter("kraken_recorded_pulls_total",
                          "Pulls for the record of `kraken where`, by result. A host's repeated pulls of a manifest "
                          "within ten seconds count once",
                          {{"result", result}});
}

WallTime wall_time_of(std::uint64_t time_ms) { return WallTime(std::chrono::milliseconds(time_ms)); }

}  // namespace

PullRecord::PullRecord(Options options, metadata::Client& metadata, net::Workers& workers, net::Loop& loop)
    : options_(options),
      metadata_(metadata),
      loop_(loop.executor()),
      written_(recorded_count("written")),
      dropped_(recorded_count("dropped")),
      entries_(metrics::counter("kraken_recorded_pull_entries_total", "Log entries that hold the record of pulls")),
      scope_(workers, loop.executor(), net::StopStage::kFirst) {
  scope_.add({.name = "pull_record",
              .step = [this] { return write_shards(true); },
              .every = options_.look_interval,
              .retry = Backoff{options_.look_interval, options_.write_interval}});
  scope_.finish_with([this] { return net::with_deadline(options_.last_write, write_shards(false)); });
}

void PullRecord::add(const Pull& pull) {
  const RequestInfo& request = pull.request;
  const state::NamedManifest image{pull.repository, pull.digest};
  const auto now = static_cast<std::uint64_t>(system_clock().wall().time_since_epoch() / std::chrono::milliseconds(1));
  std::string host = request.agent.empty() ? request.address : request.address + " " + request.agent;
  const std::scoped_lock lock(mutex_);
  if (waiting_count_ >= options_.waiting_max) {
    dropped_at_ = system_clock().monotonic();
    return dropped_.add();
  }
  if (!host.empty()) queue(state::HostPull{image, std::move(host), pull.tag ? pull.tag->str() : "", now});
  queue(state::ImagePull{image, now});
}

void PullRecord::queue(state::HostPull pull) {
  auto& hosts = waiting_[metadata_.shards().of(pull.image.manifest)].hosts;
  const auto [found, is_new] = hosts.try_emplace({{pull.image.repository, pull.image.manifest}, pull.host}, pull);
  waiting_count_ += is_new ? 1 : 0;
  found->second.time_ms = std::max(found->second.time_ms, pull.time_ms);
  if (!pull.tag.empty()) found->second.tag = std::move(pull.tag);
}

void PullRecord::queue(const state::ImagePull& pull) {
  auto& images = waiting_[metadata_.shards().of(pull.image.repository)].images;
  const auto [found, is_new] = images.try_emplace({pull.image.repository, pull.image.manifest}, 0);
  waiting_count_ += is_new ? 1 : 0;
  found->second = std::max(found->second, pull.time_ms);
}

bool PullRecord::has_dropped() const {
  const std::scoped_lock lock(mutex_);
  return dropped_at_ && system_clock().monotonic() - *dropped_at_ < kPullsKept;
}

state::RecordPulls PullRecord::take(metadata::ShardId shard) {
  state::RecordPulls command{.keep = kPullsKept, .rows_max = options_.rows_max};
  const std::scoped_lock lock(mutex_);
  auto& [hosts, images] = waiting_[shard];
  while (!hosts.empty() && command.hosts.size() < state::kPulledMax)
    command.hosts.push_back(std::move(hosts.extract(hosts.begin()).mapped()));
  while (!images.empty() && command.images.size() < state::kPulledMax) {
    const auto image = images.extract(images.begin());
    command.images.push_back({{image.key().first, image.key().second}, image.mapped()});
  }
  waiting_count_ -= command.hosts.size() + command.images.size();
  return command;
}

net::Task<void> PullRecord::write_shard(metadata::ShardId shard) {
  rest_until_[shard] = system_clock().monotonic() + options_.write_interval;
  for (bool is_full = true; is_full;) {
    const state::RecordPulls command = take(shard);
    if (command.hosts.empty() && command.images.empty()) break;
    const auto outcome = co_await metadata_.propose_to(shard, command);
    if (!outcome) {
      const std::scoped_lock lock(mutex_);
      for (const state::HostPull& pull : command.hosts) queue(pull);
      for (const state::ImagePull& pull : command.images) queue(pull);
      co_return std::unexpected(outcome.error());
    }
    entries_.add();
    written_.add(static_cast<double>(command.hosts.size()));
    is_full = std::max(command.hosts.size(), command.images.size()) == state::kPulledMax;
  }
  co_return Result<>();
}

net::Task<void> PullRecord::write_shards(bool only_due) {
  constexpr std::size_t kShardsAtOnce = 32;
  KR_CO_TRY(const auto turn, co_await writing_.acquire(std::chrono::minutes(1)));
  std::vector<net::Task<>> writes;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [shard, batch] : waiting_)
      if (batch.size() > 0 && (!only_due || system_clock().monotonic() >= rest_until_[shard]))
        writes.push_back(write_shard(shard));
  }
  for (const auto& done : co_await net::parallel(std::move(writes), kShardsAtOnce)) KR_CO_CHECK(done);
  co_return Result<>();
}

net::Task<void> PullRecord::write() { return net::on(loop_, write_shards(false)); }

net::Task<RecordedPulls> recorded_pulls(metadata::Client& metadata, Digest manifest) {
  const WallTime since = system_clock().wall() - kPullsKept;
  RecordedPulls found;
  for (metadata::Pages pages(metadata, metadata.shards().of(manifest), state::ListHostPulls{manifest},
                             metadata::Read::kLinearizable);
       pages.has_next();) {
    KR_CO_TRY(auto page, co_await pages.next());
    if (wall_time_of(page.cut_ms) > since) found.cut = wall_time_of(page.cut_ms);
    for (state::HostPull& pull : page.pulls)
      if (wall_time_of(pull.time_ms) > since) found.pulls.push_back(std::move(pull));
  }
  co_return found;
}

net::Task<std::vector<std::optional<WallTime>>> last_pulled(metadata::Client& metadata, Repository repository,
                                                            std::vector<Digest> manifests) {
  std::vector<std::optional<WallTime>> times(manifests.size());
  if (manifests.empty()) co_return times;
  const metadata::ShardId shard = metadata.shards().of(repository);
  const state::GetLastPulls query{std::move(repository), std::move(manifests)};
  KR_CO_TRY(const auto found, co_await ask(metadata, shard, query, metadata::Read::kLinearizable));
  for (std::size_t i = 0; i < std::min(times.size(), found.times_ms.size()); ++i)
    if (found.times_ms[i] != 0) times[i] = wall_time_of(found.times_ms[i]);
  co_return times;
}

net::Task<void> expire_pulls(metadata::Client& metadata, metadata::ShardId shard) {
  const state::RecordPulls command{.keep = kPullsKept, .rows_max = kPullsPerShardMax};
  for (bool has_more = true; has_more;) {
    KR_CO_TRY(const auto outcome, co_await metadata.propose_to(shard, command));
    has_more = outcome.removed == state::kPullsTrimmedMax;
  }
  co_return Result<>();
}

}  // namespace kraken::upkeep
