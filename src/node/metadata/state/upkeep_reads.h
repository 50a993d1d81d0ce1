#pragma once
// Finds what can be removed. A paced query selects the candidates, and the command checks each of them again.

#include "src/node/metadata/state/queries.h"
#include "src/node/metadata/state/shard_rows.h"

namespace kraken::metadata::state {

/// An answer stays well below a frame between nodes.
inline constexpr std::size_t kAnswerBytesMax = 2U << 20;

class UpkeepReads : ShardRows {
 public:
  UpkeepReads(const ShardRows& rows, Duration now) : ShardRows(rows), now_(now) {}

  Result<UsageAnswer> answer(const GetUsage& query) const;
  Result<UsagesAnswer> answer(const ListUsages& query) const;
  Result<GarbageAnswer> answer(const ListGarbage& query) const;
  Result<SharesAnswer> answer(const GetShares& query) const;
  Result<ReferrersCachedAnswer> answer(const GetReferrersCached& query) const;
  Result<KeptUploadsAnswer> answer(const ListKeptUploads& query) const;
  Result<HostPullsAnswer> answer(const ListHostPulls& query) const;
  Result<LastPullsAnswer> answer(const GetLastPulls& query) const;
  Result<ManifestsAnswer> answer(const ListManifests& query) const;
  Result<ManifestsAnswer> answer(const SeekManifest& query) const;
  Result<LeftoversAnswer> answer(const ListLeftovers& query) const;
  /// The first digests after `after` that have a garbage collection task.
  Result<std::vector<Digest>> awaiting_collection(const std::optional<Digest>& after, std::size_t limit) const;

  /// None unless the manifest and its tags are cached, and no index lists it.
  Result<std::optional<ManifestUse>> cached_use(const NamedManifest& name, const ManifestRow& row) const;
  /// Whether a blob that has a garbage row is stored, and stays although no manifest references it.
  Result<bool> is_kept_upload(const Digest& digest) const;
  /// Whether it is recent, and has neither a tag nor an index.
  Result<bool> is_open(const Repository& repository, const OpenPart& part) const;

  KeyRange range_of(Leftover kind) const;
  /// As far as this shard can tell. The proposer checks an alias's content and a tombstone's backend.
  Result<bool> is_leftover(Leftover kind, Duration keep, std::string_view key, std::string_view value) const;

 private:
  /// Earlier uses were not all recorded.
  Result<Duration> tracked_since() const;
  Result<bool> is_unused_member(Duration keep, const Digest& digest, const Repository& repository,
                                const MemberRow& member) const;

  Duration now_;
};

}  // namespace kraken::metadata::state
