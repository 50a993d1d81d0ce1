#include "src/node/upkeep/pull_notes.h"

#include <algorithm>
#include <cstring>
#include <iterator>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/settings.h"

namespace kraken::upkeep {
namespace {

using metadata::kPullsNotedSince, metadata::kSystemShard;
using metadata::Read;
using metadata::ShardId;
using metadata::state::kPulledMax;
using metadata::state::PulledTag;

metrics::Counter& count_of(const std::string& result) {
  return metrics::counter("kraken_pull_notes_total",
                          "Updates of a tag's last pull time (at most one per tag per day), by result",
                          {{"result", result}});
}

std::uint64_t name_of(const Repository& repository, const std::string& reference) {
  const Digest hash = Digest::of(repository.str() + ":" + reference);
  std::uint64_t name = 0;
  std::memcpy(&name, hash.raw().data(), sizeof name);
  return name;
}

}  // namespace

PullNotes::PullNotes(Options options, metadata::Client& metadata, net::Workers& workers, net::Loop& loop)
    : options_(options),
      metadata_(metadata),
      written_(count_of("written")),
      dropped_(count_of("dropped")),
      scope_(workers, loop.executor(), net::StopStage::kFirst) {
  scope_.add({.name = "pull_notes", .step = [this] { return step(); }, .pause = [this] { return pause_; }});
  scope_.finish_with([this] { return write_last(); });
}

void PullNotes::add(const Repository& repository, const TagName& tag) {
  const std::uint64_t name = name_of(repository, tag.str());
  const std::scoped_lock lock(mutex_);
  if (known_.contains(name)) return;
  if (unwritten_ >= options_.waiting_max) return dropped_.add();
  known_.insert(name);
  waiting_[metadata_.shards().of(repository)].push_back({repository, tag});
  ++unwritten_;
}

void PullNotes::add(const Repository& repository, const Digest& manifest) {
  const std::uint64_t name = name_of(repository, manifest.str());
  const std::scoped_lock lock(mutex_);
  if (known_.contains(name)) return;
  if (manifests_.size() >= options_.waiting_max) return dropped_.add();
  known_.insert(name);
  manifests_.push_back({repository, manifest});
}

bool PullNotes::has_unwritten() const {
  const std::scoped_lock lock(mutex_);
  return !waiting_.empty() || !manifests_.empty();
}

net::Task<void> PullNotes::resolve_manifests() {
  for (std::size_t done = 0; done < options_.waiting_max; ++done) {
    metadata::state::NamedManifest next;
    {
      const std::scoped_lock lock(mutex_);
      if (manifests_.empty()) break;
      next = std::move(manifests_.front());
      manifests_.pop_front();
    }
    const auto names = co_await metadata_.manifests.get_names(next.repository, next.manifest);
    if (!names) {
      const std::scoped_lock lock(mutex_);
      manifests_.push_back(std::move(next));
      co_return std::unexpected(names.error());
    }
    if (names->tags.empty() && options_.has_backends()) {
      auto& batch = untagged_[metadata_.shards().of(next.repository)];
      batch.push_back(next);
      if (batch.size() == kPulledMax) KR_CO_CHECK(co_await write_untagged());
    }
    for (const TagName& tag : names->tags) add(next.repository, tag);
    for (const Digest& index : names->indexes) add(next.repository, index);
  }
  co_return co_await write_untagged();
}

net::Task<void> PullNotes::write_untagged() {
  Result<> result;
  for (auto& [shard, manifests] : std::exchange(untagged_, {})) {
    const auto written = co_await metadata_.propose_to(shard, metadata::state::NoteManifestsPulled{manifests});
    if (written) continue;
    result = std::unexpected(written.error());
    const std::scoped_lock lock(mutex_);
    std::ranges::move(manifests, std::back_inserter(manifests_));
  }
  co_return result;
}

net::Task<void> PullNotes::step() {
  Result<> begun;
  if (!has_begun_) begun = co_await begin_pull_notes(metadata_);
  has_begun_ = begun.has_value();
  if (system_clock().monotonic() >= new_day_) {
    new_day_ += options_.day;
    forget_written(0);
  }
  pause_ = options_.look_interval;
  if (!has_unwritten()) co_return begun;
  pause_ = options_.write_interval;
  const auto written = co_await write();
  if (!written && written.error().code != Code::kCancelled)
    log::warn("pull_notes.not_written", "error=\"{}\" what=\"the pull times stay queued\"",
              written.error().to_string());
  forget_written(options_.written_max);
  co_return written ? begun : written;
}

net::Task<void> PullNotes::write_last() {
  if (!has_unwritten()) co_return Result<>();
  const auto written = co_await net::with_deadline(options_.last_write, write());
  if (!written) log::warn("pull_notes.lost", "error=\"{}\"", written.error().to_string());
  co_return written;
}

net::Task<void> PullNotes::write() {
  const auto resolved = co_await resolve_manifests();
  for (const ShardId shard : shards()) {
    for (auto tags = take(shard); !tags.empty(); tags = take(shard)) {
      const std::size_t count = tags.size();
      const auto outcome = co_await metadata_.propose_to(shard, metadata::state::NotePulled{tags});
      if (!outcome) {
        put_back(shard, std::move(tags));
        co_return std::unexpected(outcome.error());
      }
      written_.add(static_cast<double>(count));
      const std::scoped_lock lock(mutex_);
      unwritten_ -= count;
    }
  }
  co_return resolved;
}

std::vector<ShardId> PullNotes::shards() const {
  const std::scoped_lock lock(mutex_);
  std::vector<ShardId> shards;
  for (const auto& [shard, tags] : waiting_) shards.push_back(shard);
  std::ranges::rotate(shards, std::ranges::upper_bound(shards, failed_));
  return shards;
}

std::vector<PulledTag> PullNotes::take(ShardId shard) {
  const std::scoped_lock lock(mutex_);
  const auto waiting = waiting_.find(shard);
  if (waiting == waiting_.end()) return {};
  std::vector<PulledTag>& all = waiting->second;
  const auto first = all.end() - static_cast<std::ptrdiff_t>(std::min(all.size(), kPulledMax));
  std::vector<PulledTag> taken(std::make_move_iterator(first), std::make_move_iterator(all.end()));
  all.erase(first, all.end());
  if (all.empty()) waiting_.erase(waiting);
  return taken;
}

void PullNotes::put_back(ShardId shard, std::vector<PulledTag> tags) {
  const std::scoped_lock lock(mutex_);
  std::ranges::move(tags, std::back_inserter(waiting_[shard]));
  failed_ = shard;
}

/// Then they are written again when they are pulled.
void PullNotes::forget_written(std::size_t above) {
  const std::scoped_lock lock(mutex_);
  if (known_.size() > above) known_.clear();
}

net::Task<void> begin_pull_notes(metadata::Client& metadata) {
  KR_CO_TRY(const auto known, co_await metadata.settings().get(kPullsNotedSince.of(), Read::kLocal));
  if (known.exists()) co_return Result<>{};
  KR_CO_TRY(const Duration now, co_await metadata.tick(kSystemShard));
  // If it is there meanwhile, another node has begun, and its time stays.
  KR_CO_CHECK(co_await metadata.settings().put(kPullsNotedSince.of(), now, 0));
  co_return Result<>{};
}

net::Task<Duration> pulls_noted_for(metadata::Client& metadata) {
  KR_CO_TRY(const auto known, co_await metadata.settings().get(kPullsNotedSince.of()));
  if (!known.exists()) co_return Duration::zero();
  KR_CO_TRY(const Duration since, kPullsNotedSince.value_of(known));
  // A quiet shard's time stands still.
  KR_CO_TRY(const Duration now, co_await metadata.tick(kSystemShard));
  co_return now - since;
}

net::Task<std::map<TagName, Duration>> last_pulls(metadata::Client& metadata, Repository repository) {
  const ShardId shard = metadata.shards().of(repository);
  std::map<TagName, Duration> found;
  const metadata::Pages pages(metadata, shard, metadata::state::ListPulled{std::move(repository), {}},
                              Read::kLinearizable);
  KR_CO_CHECK(
      co_await for_each_row(pages, [&](auto& pulled) { found.emplace(std::move(pulled.tag), pulled.row.time); }));
  co_return found;
}

}  // namespace kraken::upkeep
