#include "src/metadata/state/keys.h"

#include "src/base/codec.h"
#include "storage/kv/keys.h"

namespace kraken::metadata::state::keys {
namespace {

Writer begin(ShardId shard, std::uint8_t kind) {
  Writer key(64);
  key.u16(shard.value()).u8(kind);
  return key;
}

void add(Writer& key, const Repository& repository) { key.raw(repository.str()).u8(0); }

void add(Writer& key, const PushId& push) { key.i64(push.time.count()).u64(push.random); }

Range all_behind(Writer prefix) {
  std::string from = std::move(prefix).take();
  std::string to = kv::after_prefix(from);
  return {std::move(from), std::move(to)};
}

// Reads the front of a key; `kind` must be the one that was met.
Reader open(std::string_view key, std::uint8_t kind) {
  Reader in(key);
  in.u16();
  if (in.u8() != kind) in.reject();
  return in;
}

Digest digest(Reader& in) {
  const auto parsed = Digest::from_raw(in.raw(32));
  if (!parsed) in.reject();
  return parsed.value_or(Digest());
}

Duration duration(Reader& in) {
  const Duration value(in.i64());
  if (value < Duration::zero()) in.reject();
  return value;
}

PushId push_id(Reader& in) {
  const Duration time = duration(in);
  return {time, in.u64()};
}

// Up to the 00 that ends it. Takes the rest of the key, since a Reader has no search.
std::optional<Repository> repository(std::string_view& rest) {
  const std::size_t end = rest.find('\0');
  if (end == std::string_view::npos) return std::nullopt;
  auto parsed = Repository::parse(rest.substr(0, end));
  if (!parsed) return std::nullopt;
  rest.remove_prefix(end + 1);
  return *std::move(parsed);
}

/// All of that kind that a repository has.
Range of_repository(ShardId shard, std::uint8_t kind, const Repository& repository) {
  Writer key = begin(shard, kind);
  add(key, repository);
  return all_behind(std::move(key));
}

/// All of that kind that a digest has.
Range of_digest(ShardId shard, std::uint8_t kind, const Digest& digest) {
  Writer key = begin(shard, kind);
  key.raw(digest.raw());
  return all_behind(std::move(key));
}

std::string of_tag(ShardId shard, std::uint8_t kind, const Repository& repository, const TagName& tag) {
  Writer key = begin(shard, kind);
  add(key, repository);
  return std::move(key.raw(tag.str())).take();
}

}  // namespace

std::string tag(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kRows, repository, tag);
}

Range of_kind(ShardId shard, std::uint8_t kind) { return all_behind(begin(shard, kind)); }

std::string usage(ShardId shard, const Repository& repository) { return of_repository(shard, kUsage, repository).from; }

std::string share(ShardId shard, const Repository& repository, const Digest& digest) {
  return of_repository(shard, kShare, repository).from.append(digest.raw());
}

std::string manifest_pulled(ShardId shard, const Repository& repository, const Digest& manifest) {
  return of_repository(shard, kManifestPulled, repository).from.append(manifest.raw());
}

std::string upkeep(ShardId shard) { return begin(shard, kUpkeep).take(); }

std::string unused_alias(ShardId shard, const Digest& name_key) { return of_digest(shard, kGone, name_key).from; }

std::optional<Repository> parse_repository(std::string_view key) {
  key.remove_prefix(std::min<std::size_t>(key.size(), 3));
  return repository(key);
}

Range elsewhere(ShardId shard) { return all_behind(begin(shard, kElsewhere)); }

Range tags(ShardId shard) { return all_behind(begin(shard, kRows)); }

Range tags(ShardId shard, const Repository& repository) { return of_repository(shard, kRows, repository); }

std::string tag_after(ShardId shard, const Repository& repository, std::string_view after) {
  Writer key = begin(shard, kRows);
  add(key, repository);
  key.raw(after);
  // The least key that is greater than an exact match; nothing follows an empty `after`, so that is the first tag.
  if (!after.empty()) key.u8(0);
  return std::move(key).take();
}

std::string repository_after(ShardId shard, std::string_view after) {
  Writer key = begin(shard, kRows);
  key.raw(after);
  // 01 is behind the 00 that ends the name, and before every letter that a longer name could go on with.
  if (!after.empty()) key.u8(1);
  return std::move(key).take();
}

std::string elsewhere(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kElsewhere, repository, tag);
}

std::string deleted_tag(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kDeletedTag, repository, tag);
}

Range deleted_tags(ShardId shard, const Repository& repository) { return of_repository(shard, kDeletedTag, repository); }

std::string tag_by_manifest(ShardId shard, const Repository& repository, const Digest& manifest, const TagName& tag) {
  Writer key = begin(shard, kSecond);
  add(key, repository);
  key.raw(manifest.raw()).raw(tag.str());
  return std::move(key).take();
}

Range tags_by_manifest(ShardId shard, const Repository& repository, const Digest& manifest) {
  Writer key = begin(shard, kSecond);
  add(key, repository);
  key.raw(manifest.raw());
  return all_behind(std::move(key));
}

std::string tag_version(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kVersions, repository, tag);
}

std::string pulled(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kPulled, repository, tag);
}

Range pulled(ShardId shard, const Repository& repository) { return of_repository(shard, kPulled, repository); }

std::string open_task(ShardId shard, const Repository& repository, const TagName& tag) {
  return of_tag(shard, kOpenTask, repository, tag);
}

std::string tag_history(ShardId shard, const Repository& repository, const TagName& tag, std::uint64_t sequence) {
  // Sequence 0 selects the slot of the last deleted value. It sorts last, so expiry erases it after the older ones.
  const std::uint64_t slot = sequence == 0 ? kTagHistoryMax : sequence % kTagHistoryMax;
  return of_tag(shard, kTagHistory, repository, tag) + '\0' + static_cast<char>(slot);
}

Range tag_history(ShardId shard, const Repository& repository, const TagName& tag) {
  const std::string prefix = of_tag(shard, kTagHistory, repository, tag);
  return {prefix + '\0', prefix + '\1'};
}

Range tag_history(ShardId shard) { return all_behind(begin(shard, kTagHistory)); }

std::string setting(std::string_view name) { return std::move(begin(kSystemShard, kSetting).raw(name)).take(); }

Range settings(std::string_view prefix) {
  Writer key = begin(kSystemShard, kSetting);
  key.raw(prefix);
  return all_behind(std::move(key));
}

Range manifests(ShardId shard) { return all_behind(begin(shard, kRows)); }

std::string manifest(ShardId shard, const Repository& repository, const Digest& manifest) {
  Writer key = begin(shard, kRows);
  add(key, repository);
  key.raw(manifest.raw());
  return std::move(key).take();
}

Range manifests(ShardId shard, const Repository& repository) { return of_repository(shard, kRows, repository); }

std::string referrer(ShardId shard, const Repository& repository, const Digest& subject, const Digest& manifest) {
  return referrers(shard, repository, subject).from + std::string(manifest.raw());
}

Range referrers(ShardId shard, const Repository& repository, const Digest& subject) {
  Writer key = begin(shard, kSecond);
  add(key, repository);
  key.raw(subject.str()).u8(0);
  return all_behind(std::move(key));
}

std::string listed(ShardId shard, const Repository& repository, const Digest& manifest, const Digest& index) {
  return listing(shard, repository, manifest).from + std::string(index.raw());
}

Range listing(ShardId shard, const Repository& repository, const Digest& manifest) {
  Writer key = begin(shard, kListed);
  add(key, repository);
  key.raw(manifest.raw());
  return all_behind(std::move(key));
}

std::string referrers_indexed(ShardId shard, const Repository& repository) {
  Writer key = begin(shard, kIndexed);
  add(key, repository);
  return std::move(key).take();
}

std::string blob(ShardId shard, const Digest& digest) {
  Writer key = begin(shard, kRows);
  key.raw(digest.raw());
  return std::move(key).take();
}

Range blobs(ShardId shard) { return all_behind(begin(shard, kRows)); }

std::string mark(ShardId shard, const Digest& digest, const PushId& push) {
  Writer key = begin(shard, kSecond);
  key.raw(digest.raw());
  add(key, push);
  return std::move(key).take();
}

Range marks(ShardId shard, const Digest& digest) { return of_digest(shard, kSecond, digest); }

std::string gone(ShardId shard, const Digest& digest, const Repository& repository) {
  Writer key = begin(shard, kGone);
  key.raw(digest.raw());
  add(key, repository);
  return std::move(key).take();
}

Range gone(ShardId shard, const Digest& digest) { return of_digest(shard, kGone, digest); }

std::string member(ShardId shard, const Digest& digest, const Repository& repository) {
  Writer key = begin(shard, kMember);
  key.raw(digest.raw());
  add(key, repository);
  return std::move(key).take();
}

Range members(ShardId shard, const Digest& digest) { return of_digest(shard, kMember, digest); }

std::string collection(ShardId shard, const Digest& digest) {
  Writer key = begin(shard, kCollection);
  key.raw(digest.raw());
  return std::move(key).take();
}


std::string purge(ShardId shard, const Digest& digest, std::string_view backend) {
  return std::move(begin(shard, kPurge).raw(digest.raw()).raw(backend)).take();
}

std::string walk(ShardId shard) { return begin(shard, kWalk).take(); }

std::string revision_base(ShardId shard) { return begin(shard, kRevisionBase).take(); }

Range tag_versions(ShardId shard) { return all_behind(begin(shard, kVersions)); }

Range aliases(ShardId shard) { return all_behind(begin(shard, kSecond)); }

std::string metainfo(ShardId shard, const Digest& digest) { return blob(shard, digest); }

std::string alias(ShardId shard, const Digest& name_key) {
  Writer key = begin(shard, kSecond);
  key.raw(name_key.raw());
  return std::move(key).take();
}

std::string ref(ShardId shard, const Digest& digest, const RefName& name) {
  Writer key = begin(shard, kRows);
  key.raw(digest.raw());
  add(key, name.repository);
  key.raw(name.manifest.raw());
  add(key, name.push);
  return std::move(key).take();
}

Range refs(ShardId shard, const Digest& digest) { return of_digest(shard, kRows, digest); }

Range refs(ShardId shard, const Digest& digest, const Repository& repository) {
  Writer key = begin(shard, kRows);
  key.raw(digest.raw());
  add(key, repository);
  return all_behind(std::move(key));
}

std::string task(ShardId shard, const TaskKey& key) {
  Writer out = begin(shard, kRows);
  out.i64(key.due.count()).u64(key.index).u32(key.ordinal);
  return std::move(out).take();
}

Range tasks(ShardId shard) { return all_behind(begin(shard, kRows)); }

std::string peer(ShardId shard, const InfoHash& infohash, const PeerId& peer) {
  Writer key = begin(shard, kRows);
  key.raw(infohash.raw()).raw(peer.raw());
  return std::move(key).take();
}

Range peers(ShardId shard) { return all_behind(begin(shard, kRows)); }

Range peers(ShardId shard, const InfoHash& infohash) {
  Writer key = begin(shard, kRows);
  key.raw(infohash.raw());
  return all_behind(std::move(key));
}

std::string peer_sweep(ShardId shard) { return begin(shard, kSecond).str(); }

namespace {

std::optional<TagParts> named_tag(std::string_view key, std::uint8_t kind) {
  Reader in = open(key, kind);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  auto tag = TagName::parse(rest);
  if (!name || !tag) return std::nullopt;
  return TagParts{*std::move(name), *std::move(tag)};
}

}  // namespace

std::optional<TagParts> parse_tag(std::string_view key) { return named_tag(key, kRows); }

std::optional<TagParts> parse_tag_version(std::string_view key) { return named_tag(key, kVersions); }

std::optional<TagParts> parse_elsewhere(std::string_view key) { return named_tag(key, kElsewhere); }

std::optional<TagParts> parse_deleted_tag(std::string_view key) { return named_tag(key, kDeletedTag); }

std::optional<TagParts> parse_pulled(std::string_view key) { return named_tag(key, kPulled); }

std::optional<TagParts> parse_open_task(std::string_view key) { return named_tag(key, kOpenTask); }

std::optional<TagParts> parse_tag_history(std::string_view key) {
  if (key.size() < 2 || key[key.size() - 2] != '\0') return std::nullopt;
  return named_tag(key.substr(0, key.size() - 2), kTagHistory);
}

std::optional<std::string> parse_setting(std::string_view key) {
  Reader in = open(key, kSetting);
  const std::string_view name = in.rest();
  if (!in.ok() || name.empty()) return std::nullopt;
  return std::string(name);
}

std::optional<TagByManifestParts> parse_tag_by_manifest(std::string_view key) {
  Reader in = open(key, kSecond);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  if (!name || rest.size() < 32) return std::nullopt;
  const auto manifest = Digest::from_raw(rest.substr(0, 32));
  auto tag = TagName::parse(rest.substr(32));
  if (!manifest || !tag) return std::nullopt;
  return TagByManifestParts{*std::move(name), *manifest, *std::move(tag)};
}

Range usages(ShardId shard, std::string_view prefix) {
  const std::string from = all_behind(begin(shard, kUsage)).from.append(prefix);
  return {from, from + '\xff'};
}

std::optional<Repository> parse_usage(std::string_view key) {
  Reader in = open(key, kUsage);
  std::string_view rest = in.rest();
  return in.ok() ? repository(rest) : std::nullopt;
}

std::optional<ManifestParts> parse_manifest(std::string_view key) {
  Reader in = open(key, kRows);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  if (!name) return std::nullopt;
  const auto manifest = Digest::from_raw(rest);
  if (!manifest) return std::nullopt;
  return ManifestParts{*std::move(name), *manifest};
}

std::optional<ReferrerParts> parse_referrer(std::string_view key) {
  Reader in = open(key, kSecond);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  const std::size_t end = rest.find('\0');
  if (!name || end == std::string_view::npos) return std::nullopt;
  const auto subject = Digest::parse(rest.substr(0, end));
  const auto manifest = Digest::from_raw(rest.substr(end + 1));
  if (!subject || !manifest) return std::nullopt;
  return ReferrerParts{*std::move(name), *subject, *manifest};
}

std::optional<ListedParts> parse_listed(std::string_view key) {
  Reader in = open(key, kListed);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  if (!name) return std::nullopt;
  const auto manifest = Digest::from_raw(rest.substr(0, rest.size() / 2));
  const auto index = Digest::from_raw(rest.substr(rest.size() / 2));
  if (!manifest || !index) return std::nullopt;
  return ListedParts{*std::move(name), *manifest, *index};
}

std::optional<Digest> parse_blob(std::string_view key) {
  Reader in = open(key, kRows);
  const Digest parsed = digest(in);
  if (!in.finish("blob key")) return std::nullopt;
  return parsed;
}

std::optional<Digest> parse_alias(std::string_view key) {
  Reader in = open(key, kSecond);
  const Digest parsed = digest(in);
  if (!in.finish("alias key")) return std::nullopt;
  return parsed;
}

std::optional<MarkParts> parse_mark(std::string_view key) {
  Reader in = open(key, kSecond);
  MarkParts parts;
  parts.digest = digest(in);
  parts.push = push_id(in);
  if (!in.finish("mark key")) return std::nullopt;
  return parts;
}

std::optional<GoneParts> parse_gone(std::string_view key) {
  Reader in = open(key, kGone);
  const Digest of = digest(in);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  if (!name || !rest.empty()) return std::nullopt;
  return GoneParts{of, *std::move(name)};
}

std::optional<MemberParts> parse_member(std::string_view key) {
  Reader in = open(key, kMember);
  const Digest of = digest(in);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  if (rest == std::string_view("\0", 1)) return MemberParts{of, Repository()};
  auto name = repository(rest);
  if (!name || !rest.empty()) return std::nullopt;
  return MemberParts{of, *std::move(name)};
}

std::optional<Digest> parse_collection(std::string_view key) {
  Reader in = open(key, kCollection);
  const Digest parsed = digest(in);
  if (!in.finish("collection key")) return std::nullopt;
  return parsed;
}

std::optional<PurgeParts> parse_purge(std::string_view key) {
  Reader in = open(key, kPurge);
  PurgeParts parts{digest(in), std::string(in.rest())};
  if (!in.ok() || parts.backend.empty()) return std::nullopt;
  return parts;
}

std::optional<RefParts> parse_ref(std::string_view key) {
  Reader in = open(key, kRows);
  RefParts parts;
  parts.digest = digest(in);
  std::string_view rest = in.rest();
  if (!in.ok()) return std::nullopt;
  auto name = repository(rest);
  if (!name) return std::nullopt;
  parts.name.repository = *std::move(name);
  Reader tail(rest);
  parts.name.manifest = digest(tail);
  parts.name.push = push_id(tail);
  if (!tail.finish("ref key")) return std::nullopt;
  return parts;
}

std::optional<TaskKey> parse_task(std::string_view key) {
  Reader in = open(key, kRows);
  TaskKey parts;
  parts.due = duration(in);
  parts.index = in.u64();
  parts.ordinal = in.u32();
  if (!in.finish("task key")) return std::nullopt;
  return parts;
}

std::optional<PeerParts> parse_peer(std::string_view key) {
  Reader in = open(key, kRows);
  const auto infohash = InfoHash::from_raw(in.raw(20));
  const auto peer = PeerId::from_raw(in.raw(20));
  if (!in.finish("peer key") || !infohash || !peer) return std::nullopt;
  return PeerParts{*infohash, *peer};
}

}  // namespace kraken::metadata::state::keys
