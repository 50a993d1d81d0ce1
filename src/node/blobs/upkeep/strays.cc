#include "src/node/blobs/upkeep/strays.h"

#include <algorithm>

#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/metadata/worth.h"

namespace kraken::blobs {
namespace {

// The scrubber finds any further ones.
constexpr std::size_t kStraysMax = 100'000;

Result<blob::Cached> describe(const blob::Store& store, const Digest& digest) {
  KR_TRY(const std::uint64_t bytes, store.size_of(digest));
  KR_TRY(const WallTime read_at, store.read_at(digest));
  return blob::Cached{.is_small = bytes <= kSmallBlobBytes, .read_at = read_at, .digest = digest, .bytes = bytes};
}

}  // namespace

StrayRules StrayRules::current(const metadata::Client& metadata, const StoreId& store, Orphans orphans) {
  // After a quorum loss, an arriving record may be all that is left of an acknowledged push.
  const bool takes_arriving = !metadata.references_lost() && orphans == Orphans::kGo;
  return {.store = store, .orphans = orphans, .takes_arriving = takes_arriving};
}

bool StrayRules::is_spare(const metadata::BlobFound& found) const {
  if (!found.row) return orphans == Orphans::kGo;
  if (!found.readable()) return takes_arriving;
  return found.row->holder(store) == nullptr && metadata::worth_of(*found.row) != metadata::Worth::kRequired;
}

void Strays::add(const Digest& digest) {
  if (digests_.size() < kStraysMax) digests_.insert(digest);
}

net::Task<StrayRules> Strays::rules() {
  KR_CO_TRY(const Orphans orphans, co_await pool_.run([this]() -> Result<Orphans> { return orphans_(); }));
  co_return StrayRules::current(metadata_, store_.id(), orphans);
}

net::Task<> Strays::walk(std::vector<std::size_t> named) {
  co_return co_await pool_.run([&] {
    std::ranges::sort(named);
    return store_.list(0, 0xffff, [&](const Digest& digest, std::uint64_t /*bytes*/) {
      if (!std::ranges::binary_search(named, std::hash<Digest>()(digest))) add(digest);
      return true;
    });
  });
}

net::Task<> Strays::list(blob::Survey& survey, const std::set<Digest>& pinned) {
  if (digests_.empty()) co_return Result<>();
  KR_CO_TRY(const StrayRules current, co_await rules());
  for (const Digest& digest : std::vector(digests_.begin(), digests_.end())) {
    const auto found = co_await metadata_.blobs.get(digest, false, metadata::Read::kLocal);
    if (!found && found.error().code == Code::kCancelled) co_return std::unexpected(found.error());
    if (!found) continue;
    const auto file = co_await pool_.run([&] { return describe(store_, digest); });
    const bool is_gone = !file && file.error().code == Code::kNotFound;
    const bool is_recorded = found->readable() && found->row->holder(store_.id()) != nullptr;
    if (is_gone || is_recorded) forget(digest);
    const bool is_spare = current.is_spare(*found);
    if (!file || is_recorded || !(is_spare || found->readable())) continue;
    survey.unrecorded.erase(digest);
    if (!is_spare) {
      survey.required_bytes += file->bytes;
    } else if (pinned.contains(digest)) {
      survey.pinned_bytes += file->bytes;
    } else {
      survey.add(*file);
    }
  }
  co_return Result<>();
}

}  // namespace kraken::blobs
