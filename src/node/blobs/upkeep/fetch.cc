#include <algorithm>

#include "src/base/events.h"
#include "src/base/log.h"
#include "src/node/blobs/counters.h"
#include "src/node/blobs/upkeep/replicas.h"
#include "src/node/blobs/receiving/spans.h"
#include "src/node/metadata/worth.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"

namespace kraken::blobs {
namespace {

constexpr int kFetchAttempts = 6;
constexpr Duration kLateCopyWait = std::chrono::seconds(2);

}  // namespace

Replicas::Receiving::Receiving(Replicas& replicas, const Digest& digest) : replicas_(replicas), digest_(digest) {
  const std::scoped_lock lock(replicas_.mutex_);
  replicas_.receiving_.insert(digest_);
}

Replicas::Receiving::~Receiving() {
  {
    const std::scoped_lock lock(replicas_.mutex_);
    replicas_.receiving_.erase(replicas_.receiving_.find(digest_));
  }
  replicas_.received_.notify();
}

net::Task<void> Replicas::await_push(Digest digest) {
  const auto is_coming = [&] {
    const std::scoped_lock lock(mutex_);
    return receiving_.contains(digest) ||
           std::ranges::any_of(staged_, [&](const auto& entry) { return entry.second->digest == digest; });
  };
  for (const MonotonicTime until = system_clock().monotonic() + kLateCopyWait;;) {
    const std::uint64_t seen = received_.version();
    const Duration left = until - system_clock().monotonic();
    if (left <= Duration::zero() || !is_coming()) co_return Result<>();
    const auto waited = co_await received_.wait(seen, left);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
}

net::Task<void> Replicas::ensure_local(Digest digest) {
  Runs::Work fetch = [self = retain(this), digest](const std::shared_ptr<Run>&) { return self->ensure_local_now(digest); };
  return runs_.join(scope(), "fetch of " + digest.str(), std::move(fetch), options_.fetch_wait);
}

/// kNotFound: no file. kCorrupt: one that is not what the record says.
net::Task<void> Replicas::check_local(Digest digest) {
  KR_CO_TRY(auto known, co_await metainfo(digest));
  auto checked = co_await file_pool_.run([this, digest, known]() -> Result<> {
    KR_TRY(const blob::Blob blob, store_.open_blob(digest));
    return store_.verify(blob, known->metainfo, 0, known->metainfo.length);
  });
  co_return checked;
}

net::Task<void> Replicas::ensure_local_now(Digest digest) {
  KR_CO_CHECK(co_await await_push(digest));
  for (int attempt = 0; attempt < kFetchAttempts; ++attempt) {
    KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
    if (!found.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
    std::shared_ptr<blob::Upload> fetched;
    Result<> local = fail(Code::kNotFound, "");
    if (store_.has(digest)) local = co_await check_local(digest);
    if (!local && local.error().code != Code::kNotFound && local.error().code != Code::kCorrupt) co_return local;
    if (!local) {
      auto downloaded = co_await download(digest, *found.row);
      if (!downloaded && downloaded.error().code == Code::kUnavailable && !found.row->backends.empty()) {
        KR_CO_CHECK(co_await recovery_.from_backend(digest));
        continue;
      }
      KR_CO_TRY(fetched, std::move(downloaded));
    }
    // From here on nobody else places, enters or unlinks it on this node.
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
    KR_CO_TRY(auto now, co_await metadata_.blobs.get(digest));
    if (!now.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest.str());
    if (fetched) {
      KR_CO_CHECK(co_await file_pool_.run([fetched] { return fetched->place(); }));
    } else if (!store_.has(digest)) {
      continue;
    }
    const metadata::Holder* const named = now.row->holder(store_.id());
    if (named != nullptr && !named->suspect) co_return Result<>();
    metadata::Holder holder{.store = store_.id(), .label = options_.self, .suspect = false};
    auto entered = co_await metadata_.blobs.enter(digest, std::move(holder), now.row->generation);
    if (entered) co_return Result<>();
    const Code code = entered.error().code;
    if (code != Code::kConflict && code != Code::kOutcomeUnknown) co_return std::unexpected(std::move(entered).error());
  }
  co_return fail(Code::kUnavailable, "blob {}: its record kept changing while this node registered its replica", digest.str());
}

net::Task<std::shared_ptr<blob::Upload>> Replicas::download(Digest digest, metadata::BlobRow row) {
  std::string why;
  bool answered = true;  // every one of them
  for (const std::string& label : candidates(digest, row)) {
    const std::uint64_t bytes = row.size;
    std::shared_ptr<blob::Upload> upload;
    auto opened = co_await peers_.open(label, digest, bytes, {0, bytes});
    Result<std::uint64_t> got = fail(Code::kUnavailable, "");
    if (opened) {
      const std::shared_ptr<content::Source> source = *std::move(opened);
      // Only now, so that nothing is evicted for a blob that nobody can send.
      KR_CO_TRY(upload, co_await disk_.create_upload(new_name(), bytes, blob::Reserve::kKept));
      content::Copier copier(*source);
      Ingest to = ingest_into(upload, source);
      to.bytes_max = bytes;  // what is recorded stays readable under a lower limit
      got = co_await ingest(std::move(to), bytes, [&copier](std::span<char> into) { return copier.read(into); });
    } else {
      got = std::unexpected(opened.error());
    }
    Result<> good;
    if (got) {
      good = co_await ingest_pool_.run([upload, digest] { return upload->finish(digest); });
    } else {
      good = std::unexpected(got.error());
    }
    if (good) {
      counters().fetched_bytes.add(static_cast<double>(bytes));
      if (row.holder(store_.id()) != nullptr)
        events::record("blob_repaired", digest.str(), fmt::format("the copy on {} is replaced from {}", options_.self, label));
      co_return upload;
    }
    const Code code = good.error().code;
    if (code == Code::kCancelled || code == Code::kDiskFull) co_return std::unexpected(std::move(good).error());
    answered = answered && (code == Code::kNotFound || code == Code::kDigestMismatch);
    why += fmt::format("; {}: {}", label, good.error().detail);
  }
  const metadata::Holder* const named = row.holder(store_.id());
  // The mark adds a task that retries. Once every holder has marked its copy, the record shows that the blob is lost.
  if (named != nullptr && !named->suspect) {
    if (answered && row.holders.size() == 1 && metadata::worth_of(row) == metadata::Worth::kRequired)
      log::error("blobs.last_copy_lost", "digest={} what=\"the only replica is missing or corrupt; push it again\"", digest.str());
    auto noted = co_await metadata_.blobs.suspect(digest, store_.id());
    (void)noted;  // for the operator; the next attempt notes it again
  }
  co_return fail(Code::kUnavailable, "blob {}: cannot fetch it from any other node{}", digest.str(), why);
}

void Replicas::damaged(const Digest& digest) { scope().spawn("blobs.repair", repair(digest)); }

net::Task<void> Replicas::repair(Digest digest) {
  auto self = retain(this);
  {
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
    store_.doubt(digest);
    auto good = co_await check_local(digest);
    if (good) co_return good;  // another reader's repair was quicker
    if (good.error().code == Code::kCorrupt) {
      KR_CO_CHECK(co_await file_pool_.run([this, digest] { return store_.set_aside(digest); }));
      events::record("blob_damaged", digest.str(), fmt::format("the copy on {} is corrupt and was set aside", options_.self));
    } else if (good.error().code == Code::kNotFound) {
      // Whoever reported it may have read the record before this store let go of the blob.
      KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest));
      if (!found.readable() || found.row->holder(store_.id()) == nullptr) co_return Result<>();
    }
  }
  counters().repairs.add();
  auto fetched = co_await ensure_local(digest);
  if (!fetched && fetched.error().code == Code::kPending) co_return Result<>();
  if (fetched) log::info("blobs.repaired", "digest={}", digest.str());
  co_return fetched;
}

net::Task<void> Replicas::stage_here(std::string transfer, std::optional<Digest> digest, std::optional<std::uint64_t> bytes,
                                     http::BodyReader body, Framing framing, blob::Reserve reserve, std::uint64_t announced) {
  {
    const std::scoped_lock lock(mutex_);
    if (staged_.size() >= options_.uploads_max) {
      // Whoever still wants the one that gives way sends it again.
      const auto oldest = std::ranges::min_element(staged_, {}, [](const auto& entry) { return entry.second->touched; });
      if (oldest->second->touched > system_clock().monotonic() - options_.upload_moves) {
        co_return fail(Code::kOverloaded, "too many pending transfers on this node ({})", staged_.size());
      }
      staged_.erase(oldest);
    }
  }
  std::optional<Receiving> receiving;
  if (digest) receiving.emplace(*this, *digest);
  auto staged = std::make_shared<Staged>();
  staged->digest = digest;
  KR_CO_TRY(staged->upload, co_await disk_.create_upload(transfer, bytes.value_or(announced), reserve));
  staged->upload->expect_no_sums();
  if (framing == Framing::kWithMidstates) body = without_midstates(std::move(body), staged->upload->midstates());
  if (!bytes) body = disk_.reserving(staged->upload, std::move(body));
  KR_CO_CHECK(co_await ingest(ingest_into(staged->upload, nullptr), bytes, std::move(body)));
  staged->upload->claim().trim();
  if (digest) KR_CO_CHECK(co_await ingest_pool_.run([staged] { return staged->upload->finish(*staged->digest); }));
  if (digest && !store_.has(*digest)) KR_CO_CHECK(co_await prepare(staged->upload, *digest));
  staged->touched = system_clock().monotonic();
  const std::scoped_lock lock(mutex_);
  staged_[transfer] = staged;
  co_return Result<>();
}

void Replicas::stage(std::string transfer, std::shared_ptr<blob::Upload> upload) {
  const std::scoped_lock lock(mutex_);
  staged_[std::move(transfer)] = std::make_shared<Staged>(std::nullopt, std::move(upload), system_clock().monotonic());
}

net::Task<void> Replicas::prepare(std::shared_ptr<blob::Upload> upload, Digest digest) {
  const Receiving receiving(*this, digest);
  const MonotonicTime began = system_clock().monotonic();
  std::vector<net::Task<void>> syncs;
  syncs.push_back(file_pool_.run([upload] { return upload->sync(); }));
  syncs.push_back(file_pool_.run([this, digest] { return store_.make_folder_of(digest); }));
  for (const Result<>& synced : co_await net::parallel(std::move(syncs), 2)) KR_CO_CHECK(synced);
  disk_.note_push(began);
  co_return Result<>();
}

net::Task<StoreId> Replicas::place(std::shared_ptr<blob::Upload> upload, Digest digest) {
  const Receiving receiving(*this, digest);
  KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
  KR_CO_CHECK(co_await file_pool_.run([upload] { return upload->place(); }));
  co_return store_.id();
}

net::Task<StoreId> Replicas::place_here(std::string transfer, Digest digest) {
  const Receiving receiving(*this, digest);
  std::shared_ptr<Staged> staged;
  {
    const std::scoped_lock lock(mutex_);
    const auto found = staged_.find(transfer);
    if (found != staged_.end() && found->second->digest.value_or(digest) == digest) {
      staged = found->second;
      staged_.erase(found);
    }
  }
  if (!staged) {
    // The answer to an earlier call may have been lost. The lock waits out a removal that has its Leave already.
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kLockTimeout));
    if (store_.has(digest)) co_return store_.id();
    co_return fail(Code::kNotFound, "transfer {} of blob {} not found on this node", transfer, digest.str());
  }
  const MonotonicTime began = system_clock().monotonic();
  if (!staged->digest) KR_CO_CHECK(co_await ingest_pool_.run([staged, digest] { return staged->upload->finish(digest); }));
  KR_CO_TRY(const StoreId store, co_await place(staged->upload, digest));
  disk_.note_push(began);
  co_return store;
}

net::Task<std::vector<metadata::Holder>> Replicas::who_has(Digest digest, std::vector<metadata::Holder> holders) {
  struct Asking {
    std::mutex mutex;
    std::vector<metadata::Holder> have;
    net::Latch latch;
    explicit Asking(std::size_t count) : latch(count) {}
  };
  auto asking = std::make_shared<Asking>(holders.size());
  static constexpr auto kAsk = [](std::shared_ptr<Replicas> impl, std::shared_ptr<Asking> to, metadata::Holder holder,
                                  Digest what) -> net::Task<void> {
    Result<Held> held = fail(Code::kNotFound, "");
    if (holder.label == impl->options_.self) {
      held = co_await impl->file_pool_.run([impl, what]() -> Result<Held> {
        KR_TRY(const std::uint64_t bytes, impl->store_.size_of(what));
        return Held{.store = impl->store_.id(), .bytes = bytes};
      });
    } else {
      held = co_await net::with_deadline(impl->options_.have_timeout, impl->peers_.have(holder.label, what));
    }
    if (held && held->store == holder.store && !holder.suspect) {
      const std::scoped_lock lock(to->mutex);
      to->have.push_back(std::move(holder));
    }
    to->latch.count_down();
    co_return Result<>();
  };
  for (const metadata::Holder& holder : holders) {
    scope().spawn("blobs.have", kAsk(retain(this), asking, holder, digest));
  }
  auto waited = co_await asking->latch.wait(options_.have_timeout + std::chrono::seconds(1));
  if (!waited && waited.error().code == Code::kCancelled) co_return std::unexpected(std::move(waited).error());
  const std::scoped_lock lock(asking->mutex);
  co_return asking->have;
}

void Replicas::discard(const std::string& transfer) {
  const std::scoped_lock lock(mutex_);
  staged_.erase(transfer);
}

void Replicas::discard_older_than(MonotonicTime limit) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(staged_, [&](const auto& entry) { return entry.second->touched < limit; });
}

net::Task<Held> Replicas::have_here(Digest digest) {
  KR_CO_TRY(const std::uint64_t bytes, co_await file_pool_.run([this, digest] { return store_.size_of(digest); }));
  co_return Held{.store = store_.id(), .bytes = bytes};
}

}  // namespace kraken::blobs
