#pragma once
// The commands that keep counts and remove what is no longer needed (docs/formats/lifetimes.md). Threads: plain values.

#include "src/node/metadata/state/rows.h"
#include "src/node/metadata/state/wire.h"

namespace kraken::metadata::state {

struct NamedManifest {
  Repository repository;
  Digest manifest;
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest); }
  friend bool operator==(const NamedManifest&, const NamedManifest&) = default;
};

struct SizedManifest {
  NamedManifest name;
  PushId push;
  std::vector<std::uint64_t> sizes;  // as PutManifest's
  auto fields(this auto& s) { return std::tie(s.name, s.push, s.sizes); }
  friend bool operator==(const SizedManifest&, const SizedManifest&) = default;
};

/// Counts manifests that were stored without sizes. Creates the shard's UpkeepRow.
struct CountManifests {
  static constexpr Wire kWire{.type = 81, .name = "count_manifests"};
  std::vector<SizedManifest> manifests = {};
  std::uint64_t completes = 0;  // UpkeepRow::uncounted_at at the start of a scan that has now ended
  auto fields(this auto& s) { return std::tie(s.manifests, s.completes); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const CountManifests&, const CountManifests&) = default;
};

/// Records pulls by digest. Skips manifests that are not cached.
struct NoteManifestsPulled {
  static constexpr Wire kWire{.type = 82, .name = "note_manifests_pulled"};
  std::vector<NamedManifest> manifests;
  auto fields(this auto& s) { return std::tie(s.manifests); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const NoteManifestsPulled&, const NoteManifestsPulled&) = default;
};

/// Removes a cached manifest with its tags, and leaves no tombstone. Refused if it was used within `idle`, or if an
/// index lists it.
struct ForgetCached {
  static constexpr Wire kWire{.type = 83, .name = "forget_cached"};
  Repository repository;
  Digest manifest;
  Duration idle{};
  auto fields(this auto& s) { return std::tie(s.repository, s.manifest, s.idle); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const ForgetCached&, const ForgetCached&) = default;
};

/// An unreferenced blob waits at most `hold` from now for its collection.
struct ShortenHold {
  static constexpr Wire kWire{.type = 85, .name = "shorten_hold"};
  Digest digest;
  Duration hold{};
  auto fields(this auto& s) { return std::tie(s.digest, s.hold); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const ShortenHold&, const ShortenHold&) = default;
};

/// The repository gives up an unreferenced blob that others have too. One of those is charged for it instead.
struct Disown {
  static constexpr Wire kWire{.type = 86, .name = "disown"};
  Digest digest;
  Repository repository;
  auto fields(this auto& s) { return std::tie(s.digest, s.repository); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const Disown&, const Disown&) = default;
};

/// The push of these parts has failed, so they no longer let others pass the quota; see AllowanceRow.
struct EndAllowance {
  static constexpr Wire kWire{.type = 87, .name = "end_allowance"};
  Repository repository;
  std::vector<Digest> parts;
  auto fields(this auto& s) { return std::tie(s.repository, s.parts); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const EndAllowance&, const EndAllowance&) = default;
};

/// The catalog has every referrer that the upstream lists for this manifest. Refused unless that is cached.
struct NoteReferrersCached {
  static constexpr Wire kWire{.type = 88, .name = "note_referrers_cached"};
  Repository repository;
  Digest subject;
  auto fields(this auto& s) { return std::tie(s.repository, s.subject); }
  ShardKey shard_key() const { return repository; }
  friend bool operator==(const NoteReferrersCached&, const NoteReferrersCached&) = default;
};

/// An upload that is kept without a manifest becomes ordinary garbage. Refused unless the repository is charged for it.
struct ReleaseUpload {
  static constexpr Wire kWire{.type = 89, .name = "release_upload"};
  Digest digest;
  Repository repository;
  Duration hold{};
  auto fields(this auto& s) { return std::tie(s.digest, s.repository, s.hold); }
  ShardKey shard_key() const { return digest; }
  friend bool operator==(const ReleaseUpload&, const ReleaseUpload&) = default;
};

struct ImagePull {
  NamedManifest image;
  std::uint64_t time_ms = 0;  // Unix time; only shown, and never a reason to remove anything
  auto fields(this auto& s) { return std::tie(s.image, s.time_ms); }
  friend bool operator==(const ImagePull&, const ImagePull&) = default;
};

struct HostPull {
  NamedManifest image;
  std::string host;  // its address, then a space and its name if that is known
  std::string tag;
  std::uint64_t time_ms = 0;  // as ImagePull's
  auto fields(this auto& s) { return std::tie(s.image, s.host, s.tag, s.time_ms); }
  friend bool operator==(const HostPull&, const HostPull&) = default;
};

/// Then removes the oldest HostPullRows that are older than `keep` or beyond `rows_max`, up to kPullsTrimmedMax.
struct RecordPulls {
  static constexpr Wire kWire{.type = 90, .name = "record_pulls"};
  std::vector<HostPull> hosts = {};    // of this shard's digests; at most kPulledMax
  std::vector<ImagePull> images = {};  // of this shard's repositories; at most kPulledMax
  Duration keep{};
  std::uint64_t rows_max = 0;
  auto fields(this auto& s) { return std::tie(s.hosts, s.images, s.keep, s.rows_max); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const RecordPulls&, const RecordPulls&) = default;
};
inline constexpr std::size_t kPullsTrimmedMax = 2000;

/// How a quota admitted a manifest; see AllowanceRow. Persisted: do not renumber.
enum class Admission : std::uint8_t {
  kUnrecorded = 0,
  kWithin = 1,  // below the quota; clears the excess
  kPart = 2,
  kExcess = 3,
};

/// Rows that can outlive what they describe. Persisted: do not renumber.
enum class Leftover : std::uint8_t {
  kMetainfo = 1,
  kMark = 2,
  kMember = 3,
  kAlias = 4,
  kReferrersIndexed = 5,
  kTagVersion = 6,
  kTagTombstone = 7,
  kManifestTombstone = 8,
  kReleased = 9,
};

/// Removes those of the rows that is_leftover() still accepts.
struct RemoveLeftovers {
  static constexpr Wire kWire{.type = 84, .name = "remove_leftovers"};
  Leftover kind = Leftover::kMetainfo;
  Duration keep{};
  std::vector<std::string> keys = {};
  bool hides_first = false;  // member rows: a push that has just seen the blob can still reference it
  auto fields(this auto& s) { return std::tie(s.kind, s.keep, s.keys, s.hides_first); }
  ShardKey shard_key() const { return ShardKey::any(); }
  friend bool operator==(const RemoveLeftovers&, const RemoveLeftovers&) = default;
};

}  // namespace kraken::metadata::state
