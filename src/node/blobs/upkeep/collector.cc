// The end of a blob: first its record goes, then each holder reads that it has, and unlinks its file.

#include "src/node/blobs/upkeep/collector.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/parallel.h"
#include "src/node/blobs/counters.h"

namespace kraken::blobs {
namespace {

/// For a holder, and for a lock. Whatever takes longer is left to the scrub.
constexpr Duration kReleasePatience = std::chrono::seconds(3);

}  // namespace

net::Task<void> Collector::remove(Digest digest) {
  KR_CO_TRY(const auto found, co_await metadata_.blobs.get(digest));
  if (!found.readable()) co_return fail(Code::kNotFound, "blob {} not found", digest);
  KR_CO_CHECK(co_await metadata_.blobs.remove(digest));
  std::map<std::string, std::vector<Digest>> by_label{{options_.self, {digest}}};
  for (const metadata::Holder& holder : found.row->holders) by_label[holder.label] = {digest};
  co_return co_await tell_holders(std::move(by_label));
}

/// Who held the blob, if its record went.
net::Task<std::vector<metadata::Holder>> Collector::collect_record(metadata::state::Task task,
                                                                   std::optional<Duration> grace) {
  const Digest digest = task.row.digest;
  // Whom to tell, no more.
  KR_CO_TRY(auto found, co_await metadata_.blobs.get(digest, false, metadata::Read::kLocal));
  KR_CO_TRY(const auto left, co_await metadata_.blobs.collect(std::move(task), grace));
  if (!found.readable()) co_return std::vector<metadata::Holder>();
  if (left) {
    if (left->state == metadata::BlobState::kCondemned && found.row->state == metadata::BlobState::kLive)
      counters().condemned.add();
    co_return std::vector<metadata::Holder>();
  }
  counters().collected.add();
  counters().collected_bytes.add(static_cast<double>(found.row->size));
  log::info("blobs.collected", "digest={} bytes={}", digest, found.row->size);
  co_return std::move(found.row->holders);
}

net::Task<void> Collector::collect(std::vector<metadata::state::Task> tasks, std::optional<Duration> grace) {
  std::vector<net::Task<std::vector<metadata::Holder>>> steps;
  for (const metadata::state::Task& task : tasks) steps.push_back(collect_record(task, grace));
  const auto held = co_await net::parallel(std::move(steps), kReleasedMax);
  Result<> outcome;
  std::map<std::string, std::vector<Digest>> by_label;
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    if (held[i]) {
      for (const metadata::Holder& holder : *held[i]) by_label[holder.label].push_back(tasks[i].row.digest);
    } else if (held[i].error().code != Code::kNotFound) {  // else somebody else has run the task
      outcome = std::unexpected(held[i].error());
    }
  }
  KR_CO_CHECK(co_await tell_holders(std::move(by_label)));
  co_return outcome;
}

/// To be quick about the space; a holder that does not hear it finds the files when it scrubs. They are waited for, so
/// that records do not go faster than disks can follow.
net::Task<void> Collector::tell_holders(std::map<std::string, std::vector<Digest>> by_label) {
  std::vector<net::Task<void>> told;
  for (auto& [label, digests] : by_label) {
    told.push_back(label == options_.self
                       ? release_here(std::move(digests))
                       : net::with_deadline(
                             kReleasePatience,
                             peers_.command(label, api::kBetweenNodes.release(api::BetweenNodes::Release::of(digests))),
                             "release"));
  }
  for (const auto& released : co_await net::parallel(std::move(told), by_label.size()))
    if (!released) log::debug("blobs.not_released", "error={}", released.error().to_string());
  co_return Result<>();
}

net::Task<void> Collector::release_here(std::vector<Digest> digests) {
  // In one order, so that two of these never wait for each other.
  std::ranges::sort(digests);
  digests.erase(std::unique(digests.begin(), digests.end()), digests.end());
  // The job on the pool keeps them too: no lock is free before its unlink is over.
  const auto guards = std::make_shared<std::vector<DigestLocks::Guard>>();
  std::vector<net::Task<metadata::BlobFound>> reads;
  for (const Digest& digest : digests) {
    KR_CO_TRY(auto guard, co_await locks_.acquire(digest, kReleasePatience));
    guards->push_back(std::move(guard));
    reads.push_back(metadata_.blobs.get(digest));
  }
  const auto records = co_await net::parallel(std::move(reads), kReleasedMax);
  std::vector<Digest> orphans;
  for (std::size_t i = 0; i < digests.size(); ++i) {
    if (!records[i]) co_return std::unexpected(records[i].error());
    if (!records[i]->row) orphans.push_back(digests[i]);  // one with a record is none, whatever its state
  }
  auto unlink = [this, guards, orphans]() -> Result<> {
    for (const Digest& digest : orphans) {
      const auto removed = store_.remove_orphan(digest);
      if (!removed && removed.error().code != Code::kNotFound)
        log::warn("blobs.release_failed", "digest={} error={}", digest, removed.error().to_string());
    }
    guards->clear();
    return {};
  };
  co_return co_await remove_files(std::move(orphans), std::move(unlink), net::Lane::kBackground);
}

}  // namespace kraken::blobs
