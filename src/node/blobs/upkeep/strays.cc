#include "src/node/blobs/upkeep/strays.h"

#include <algorithm>

#include "src/node/blobs/upkeep/evictable.h"
#include "src/node/metadata/worth.h"

namespace kraken::blobs {
namespace {

// The scrubber finds any further ones.
constexpr std::size_t kStraysMax = 100'000;

}  // namespace

bool is_spare(const metadata::BlobFound& found, const StoreId& store) {
  if (!found.readable()) return true;
  const metadata::BlobRow& row = *found.row;
  if (row.holder(store) != nullptr) return false;
  return metadata::worth_of(row) != metadata::Worth::kRequired ||
         !std::ranges::all_of(row.holders, &metadata::Holder::suspect);
}

void Strays::add(const Digest& digest) {
  if (digests_.size() < kStraysMax) digests_.insert(digest);
}

Result<> Strays::walk(std::vector<std::size_t> named) {
  std::ranges::sort(named);
  return store_.list(0, 0xffff, [&](const Digest& digest, std::uint64_t /*bytes*/) {
    if (!std::ranges::binary_search(named, std::hash<Digest>()(digest))) add(digest);
    return true;
  });
}

void Strays::list(blob::Survey& survey, const std::set<Digest>& pinned) {
  std::erase_if(digests_, [&](const Digest& digest) {
    const auto bytes = store_.size_of(digest);
    const auto read_at = store_.read_at(digest);
    if (!bytes || !read_at) return true;
    if (pinned.contains(digest)) {
      survey.pinned_bytes += *bytes;
    } else {
      survey.add({.is_small = *bytes <= kSmallBlobBytes, .read_at = *read_at, .digest = digest, .bytes = *bytes});
    }
    return false;
  });
}

}  // namespace kraken::blobs
