#include "src/node/blobs/upkeep/scrubber.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <vector>

#include "src/base/log.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/node/metadata/pages.h"

namespace kraken::blobs {

using metadata::ShardId;

struct Scrubber::Impl {
  struct File {
    Digest digest;
    std::uint64_t bytes = 0;
  };

  Impl(ScrubberOptions options_, metadata::Client& metadata_, Service& blobs_, blob::Store& store_, net::FilePool& pool_,
       net::Workers& workers, net::Loop& loop)
      : options(std::move(options_)), metadata(metadata_), blobs(blobs_), store(store_), pool(pool_), scope(workers, loop.executor()) {
    scope.add({.name = "blobs.scrub",
               .step = [this] { return round(); },
               .pause = [this] { return pause(); },
               .first = options.first,
               .woken_by = &event,
               .retry = Backoff{options.retry, options.retry},
               .on_failure = {log::Level::kDebug, "blobs.scrub_waits"}});
  }

  /// After an error, the next call continues the same round at the shard that failed.
  net::Task<void> round();
  net::Task<void> begin_round();
  Duration pause() const;
  net::Task<void> shard(ShardId id);
  net::Task<void> close_look(Digest digest);
  net::Task<void> pace(std::size_t records);
  ScrubberStatus status_now() const {
    const std::scoped_lock lock(mutex);
    return status;
  }
  template <class F>
  void note(F change) {
    const std::scoped_lock lock(mutex);
    change(status);
  }

  const ScrubberOptions options;
  metadata::Client& metadata;
  Service& blobs;
  blob::Store& store;
  net::FilePool& pool;
  net::Event event;
  std::atomic<bool> asked{false};
  // Of this round; on the loop alone:
  std::uint32_t shards_done = 0;
  Orphans orphans = Orphans::kGo;
  bool all_returned = true;
  mutable std::mutex mutex;
  ScrubberStatus status;
  net::WorkerScope scope;  // last
};

net::Task<void> Scrubber::Impl::begin_round() {
  asked = false;
  shards_done = 0;
  all_returned = true;
  note([](ScrubberStatus& now) {
    now.running = true;
    now.files = now.records = now.waits = 0;
  });
  const auto policy = co_await pool.run([this]() -> Result<Orphans> { return options.orphans ? options.orphans() : Orphans::kGo; });
  orphans = policy.value_or(Orphans::kStay);
  if (!policy && policy.error().code == Code::kCancelled) co_return std::unexpected(policy.error());
  co_return Result<>();
}

net::Task<void> Scrubber::Impl::round() {
  if (!status_now().running) KR_CO_CHECK(co_await begin_round());
  for (; shards_done < metadata.shards().count(); ++shards_done) KR_CO_CHECK(co_await shard(metadata.shards().at(shards_done)));
  if (orphans == Orphans::kReturn && all_returned && options.returned) {
    const auto record = net::blocking_step(pool, options.returned);
    KR_CO_CHECK(co_await record());
  }
  note([&](ScrubberStatus& now) {
    now.running = false;
    ++now.rounds;
    now.is_requested = asked;
  });
  co_return Result<>();
}

Duration Scrubber::Impl::pause() const {
  if (asked) return net::Worker::kAtOnce;
  return status_now().waits > 0 ? std::min(options.interval, options.undecided) : options.interval;
}

net::Task<void> Scrubber::Impl::pace(std::size_t records) {
  const auto spent = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(
      static_cast<double>(records) / std::max<std::uint32_t>(options.records_per_second, 1)));
  if (spent < std::chrono::milliseconds(1)) co_return Result<>();
  auto slept = co_await net::sleep_for(spent);
  co_return slept;
}

net::Task<void> Scrubber::Impl::close_look(Digest digest) {
  const auto looked = co_await blobs.replicas.scrub(digest, orphans);
  if (!looked && looked.error().code == Code::kCancelled) co_return std::unexpected(looked.error());
  if (!looked) log::info("blobs.scrub_failed", "digest={} error={}", digest.str(), looked.error().to_string());
  all_returned = all_returned && looked;
  // What could not be decided stays as it is, and a round comes sooner.
  const Scrubbed found = looked.value_or(Scrubbed::kWaits);
  note([&](ScrubberStatus& now) {
    now.orphans += found == Scrubbed::kOrphan ? 1 : 0;
    now.left += found == Scrubbed::kLeft ? 1 : 0;
    now.entered += found == Scrubbed::kEntered || found == Scrubbed::kReturned ? 1 : 0;
    now.missing += found == Scrubbed::kMissing || found == Scrubbed::kSuspect ? 1 : 0;
    now.waits += found == Scrubbed::kWaits ? 1 : 0;
  });
  co_return Result<>();
}

net::Task<void> Scrubber::Impl::shard(ShardId id) {
  const auto [first, last] = metadata.shards().prefixes(id);
  KR_CO_TRY(const std::vector<File> files, co_await pool.run([this, first, last]() -> Result<std::vector<File>> {
    store.remove_damaged(first, last, system_clock().wall() - std::chrono::days(30));
    std::vector<File> found;
    KR_CHECK(store.list(first, last, [&](const Digest& digest, std::uint64_t bytes) {
      found.push_back({digest, bytes});
      return true;
    }));
    return found;
  }, net::Lane::kBackground));
  const StoreId self = store.id();
  auto file = files.begin();
  for (metadata::Pages pages(metadata, id, metadata::state::ListBlobs(), metadata::Read::kLocal); pages.has_next();) {
    KR_CO_TRY(const auto page, co_await pages.next());
    for (const metadata::state::NamedBlob& record : page.blobs) {
      for (; file != files.end() && file->digest < record.digest; ++file) KR_CO_CHECK(co_await close_look(file->digest));
      const bool there = file != files.end() && file->digest == record.digest;
      const metadata::Holder* const holder = record.row.holder(self);
      const bool named = record.row.readable() && holder != nullptr && !holder->suspect;
      if (there != named || (there && file->bytes != record.row.size)) KR_CO_CHECK(co_await close_look(record.digest));
      if (there) ++file;
    }
    note([&](ScrubberStatus& now) { now.records += page.blobs.size(); });
    KR_CO_CHECK(co_await pace(page.blobs.size()));
  }
  for (; file != files.end(); ++file) KR_CO_CHECK(co_await close_look(file->digest));
  note([&](ScrubberStatus& now) { now.files += files.size(); });
  co_return Result<>();
}

Scrubber::Scrubber(ScrubberOptions options, metadata::Client& metadata, Service& blobs, blob::Store& store, net::FilePool& pool,
                   net::Workers& workers, net::Loop& loop)
    : impl_(std::make_unique<Impl>(std::move(options), metadata, blobs, store, pool, workers, loop)) {}
Scrubber::~Scrubber() = default;
void Scrubber::now() {
  impl_->note([this](ScrubberStatus& status) { status.is_requested = impl_->asked = true; });
  impl_->event.notify();
}
ScrubberStatus Scrubber::status() const {
  return impl_->status_now();
}

}  // namespace kraken::blobs
