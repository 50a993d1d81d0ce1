#pragma once
// The keys of the metadata's families, and nothing else builds them. Big-endian, so that byte order is the order of
// (shard, kind, fields); each begins with the shard and a byte for the kind of row, of which 00 is the group layer's.
//
//   tag       [shard:2][01][repository][00][tag]                                     -> TagRow
//             [shard:2][02][repository][00][manifest:32][tag]                        -> (empty) or PushedAs: which tags
//             name a manifest
//             [shard:2][03][repository][00][tag]                                     -> TagVersionRow
//             [shard:2][04][repository][00][tag]                                     -> ElsewhereRow
//             [shard:2][05][repository][00][tag]                                     -> DeletedTagRow
//             [shard:2][06][repository][00][tag]                                     -> PulledRow
//             [0000][07][name]                                                       -> SettingRow
//             [shard:2][08][repository][00][tag]                                     -> (empty): it has an open task
//             [shard:2][09][repository][00][tag][00][slot:1]                         -> TagHistoryRow
//             [shard:2][13]                                                          -> RevisionBaseRow
//   manifest  [shard:2][01][repository][00][manifest:32]                             -> ManifestRow
//             [shard:2][02][repository][00][subject as text][00][referrer:32]        -> ReferrerRow
//             [shard:2][03][repository][00][image:32][index:32]                      -> (empty): which indexes list it
//             [shard:2][04][repository][00]                                          -> ReferrersIndexed
//             [shard:2][05][repository][00]                                          -> UsageRow
//             [shard:2][06][repository][00][digest:32]                               -> ShareRow
//             [shard:2][07][repository][00][manifest:32]                             -> PulledRow of a cached manifest
//             [shard:2][08]                                                          -> UpkeepRow
//   blob      [shard:2][01][digest:32]                                               -> BlobRow
//             [shard:2][02][digest:32][push:16]                                      -> MarkRow
//             [shard:2][03][digest:32][repository][00]                               -> GoneRow
//             [shard:2][04][digest:32]                                               -> CollectionRow
//             [shard:2][05]                                                          -> WalkRow
//             [shard:2][06][digest:32][repository][00]                               -> MemberRow; without a repository:
//             every one has it
//             [shard:2][07][digest:32][backend]                                      -> PurgeRow
//   metainfo  [shard:2][01][digest:32]                                               -> MetainfoRow
//             [shard:2][02][key of a DigestName:32]                                  -> AliasRow
//             [shard:2][03][key of a DigestName:32]                                  -> GoneRow: its content is gone
//   ref       [shard:2][01][digest:32][repository][00][manifest:32][push:16]         -> RefRow
//   task      [shard:2][01][due:8][index:8][ordinal:4]                               -> TaskRow
//   peer      [shard:2][01][infohash:20][peer id:20]                                 -> PeerRow
//             [shard:2][02]                                                          -> where the sweep of expired
//             peers is
//
// A repository's name has no 00, so the order of its rows is that of the names. `push` is its time (8) and random (8).
// Threads: pure functions.

#include <optional>
#include <string>
#include <string_view>

#include "src/metadata/state/rows.h"
#include "storage/kv/family.h"

namespace kraken::metadata::state::keys {

using kv::ShardId;

inline constexpr std::uint8_t kRows = 0x01;
inline constexpr std::uint8_t kSecond = 0x02;  // tags by manifest, referrers by subject, marks, the sweep's place
inline constexpr std::uint8_t kGone = 0x03;
inline constexpr std::uint8_t kListed = 0x03;
inline constexpr std::uint8_t kVersions = 0x03;
inline constexpr std::uint8_t kIndexed = 0x04;
inline constexpr std::uint8_t kElsewhere = 0x04;
inline constexpr std::uint8_t kCollection = 0x04;
inline constexpr std::uint8_t kDeletedTag = 0x05;
inline constexpr std::uint8_t kWalk = 0x05;
inline constexpr std::uint8_t kMember = 0x06;
inline constexpr std::uint8_t kPurge = 0x07;
inline constexpr std::uint8_t kRevisionBase = 0x13;
inline constexpr std::uint8_t kPulled = 0x06;
inline constexpr std::uint8_t kSetting = 0x07;
inline constexpr std::uint8_t kOpenTask = 0x08;
inline constexpr std::uint8_t kTagHistory = 0x09;
inline constexpr std::uint8_t kUsage = 0x05;
inline constexpr std::uint8_t kShare = 0x06;
inline constexpr std::uint8_t kManifestPulled = 0x07;
inline constexpr std::uint8_t kUpkeep = 0x08;

/// Where settings are.
inline constexpr ShardId kSystemShard{0};

/// [from, to) of a scan.
struct Range {
  std::string from;
  std::string to;
};

Range of_kind(ShardId shard, std::uint8_t kind);

std::string tag(ShardId shard, const Repository& repository, const TagName& tag);
std::string elsewhere(ShardId shard, const Repository& repository, const TagName& tag);
Range elsewhere(ShardId shard);
Range tags(ShardId shard);
Range tags(ShardId shard, const Repository& repository);
/// The first key behind `after`, which need not be a tag that exists or even a legal name.
std::string tag_after(ShardId shard, const Repository& repository, std::string_view after);
/// The first tag key of any repository behind `after`.
std::string repository_after(ShardId shard, std::string_view after);

std::string tag_by_manifest(ShardId shard, const Repository& repository, const Digest& manifest, const TagName& tag);
Range tags_by_manifest(ShardId shard, const Repository& repository, const Digest& manifest);

std::string deleted_tag(ShardId shard, const Repository& repository, const TagName& tag);
Range deleted_tags(ShardId shard, const Repository& repository);

Range tag_versions(ShardId shard);
std::string tag_version(ShardId shard, const Repository& repository, const TagName& tag);

std::string pulled(ShardId shard, const Repository& repository, const TagName& tag);
Range pulled(ShardId shard, const Repository& repository);

std::string open_task(ShardId shard, const Repository& repository, const TagName& tag);

std::string tag_history(ShardId shard, const Repository& repository, const TagName& tag, std::uint64_t sequence);
Range tag_history(ShardId shard, const Repository& repository, const TagName& tag);
Range tag_history(ShardId shard);

std::string setting(std::string_view name);
/// Of all whose names begin so.
Range settings(std::string_view prefix);

std::string manifest(ShardId shard, const Repository& repository, const Digest& manifest);
Range manifests(ShardId shard);
Range manifests(ShardId shard, const Repository& repository);

std::string referrer(ShardId shard, const Repository& repository, const Digest& subject, const Digest& manifest);
Range referrers(ShardId shard, const Repository& repository, const Digest& subject);
std::string listed(ShardId shard, const Repository& repository, const Digest& manifest, const Digest& index);
Range listing(ShardId shard, const Repository& repository, const Digest& manifest);
std::string referrers_indexed(ShardId shard, const Repository& repository);
std::string usage(ShardId shard, const Repository& repository);
Range usages(ShardId shard, std::string_view prefix);
std::string share(ShardId shard, const Repository& repository, const Digest& digest);
std::string manifest_pulled(ShardId shard, const Repository& repository, const Digest& manifest);
std::string upkeep(ShardId shard);

std::string blob(ShardId shard, const Digest& digest);
Range blobs(ShardId shard);
std::string mark(ShardId shard, const Digest& digest, const PushId& push);
Range marks(ShardId shard, const Digest& digest);
std::string gone(ShardId shard, const Digest& digest, const Repository& repository);
Range gone(ShardId shard, const Digest& digest);
std::string member(ShardId shard, const Digest& digest, const Repository& repository);
Range members(ShardId shard, const Digest& digest);
std::string collection(ShardId shard, const Digest& digest);
std::string purge(ShardId shard, const Digest& digest, std::string_view backend);
std::string walk(ShardId shard);
std::string revision_base(ShardId shard);

std::string metainfo(ShardId shard, const Digest& digest);
std::string alias(ShardId shard, const Digest& name_key);
Range aliases(ShardId shard);
std::string unused_alias(ShardId shard, const Digest& name_key);

std::string ref(ShardId shard, const Digest& digest, const RefName& name);
Range refs(ShardId shard, const Digest& digest);
Range refs(ShardId shard, const Digest& digest, const Repository& repository);

std::string task(ShardId shard, const TaskKey& key);
Range tasks(ShardId shard);

std::string peer(ShardId shard, const InfoHash& infohash, const PeerId& peer);
Range peers(ShardId shard);
Range peers(ShardId shard, const InfoHash& infohash);
std::string peer_sweep(ShardId shard);

// ---- taking keys apart: nullopt for bytes that are no such key

struct TagParts {
  Repository repository;
  TagName tag;
};
struct TagByManifestParts {
  Repository repository;
  Digest manifest;
  TagName tag;
};
struct ManifestParts {
  Repository repository;
  Digest manifest;
};
struct ReferrerParts {
  Repository repository;
  Digest subject;
  Digest manifest;
};
struct MarkParts {
  Digest digest;
  PushId push;
};
struct GoneParts {
  Digest digest;
  Repository repository;
};
struct PurgeParts {
  Digest digest;
  std::string backend;
};
struct MemberParts {
  Digest digest;
  Repository repository;  // "": every one
};
struct RefParts {
  Digest digest;
  RefName name;
};
struct PeerParts {
  InfoHash infohash;
  PeerId peer_id;
};
std::optional<TagParts> parse_tag(std::string_view key);
std::optional<TagParts> parse_elsewhere(std::string_view key);
std::optional<TagParts> parse_deleted_tag(std::string_view key);
std::optional<TagParts> parse_pulled(std::string_view key);
std::optional<TagParts> parse_open_task(std::string_view key);
std::optional<TagParts> parse_tag_history(std::string_view key);
/// Its name.
std::optional<std::string> parse_setting(std::string_view key);
std::optional<Repository> parse_usage(std::string_view key);
std::optional<TagByManifestParts> parse_tag_by_manifest(std::string_view key);
std::optional<TagParts> parse_tag_version(std::string_view key);
std::optional<ManifestParts> parse_manifest(std::string_view key);
/// Of any key that starts with one.
std::optional<Repository> parse_repository(std::string_view key);
std::optional<ReferrerParts> parse_referrer(std::string_view key);
struct ListedParts {
  Repository repository;
  Digest manifest;
  Digest index;
};
std::optional<ListedParts> parse_listed(std::string_view key);
std::optional<Digest> parse_blob(std::string_view key);  // and of `metainfo`
std::optional<Digest> parse_alias(std::string_view key);
std::optional<MarkParts> parse_mark(std::string_view key);
std::optional<GoneParts> parse_gone(std::string_view key);
std::optional<MemberParts> parse_member(std::string_view key);
std::optional<Digest> parse_collection(std::string_view key);
std::optional<PurgeParts> parse_purge(std::string_view key);
std::optional<RefParts> parse_ref(std::string_view key);
std::optional<TaskKey> parse_task(std::string_view key);
std::optional<PeerParts> parse_peer(std::string_view key);

}  // namespace kraken::metadata::state::keys
