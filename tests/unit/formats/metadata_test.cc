// Golden bytes of the replicated metadata (docs/formats/metadata.md).

#include <gtest/gtest.h>

#include "src/metadata/state/keys.h"
#include "src/metadata/state/machine.h"
#include "storage/kv/memory/memory_store.h"
#include "tests/unit/formats/golden_file.h"
#include "tests/unit/formats/metadata_samples.h"

namespace kraken::metadata::state::samples {
namespace {

using golden::GoldenFile;

struct Encoded {
  std::string bytes;
  bool decodes_to_sample = false;
};
using Encoder = Encoded (*)(Sampler&);
/// Further facts to pin about an encoded sample.
using Describer = std::string (*)(const std::string& bytes);

void check_type(GoldenFile& file, const std::string& type, Encoder encoder, Describer describer = nullptr) {
  const auto check = [&](const std::string& label, SampleOptions options) {
    Sampler sampler(options);
    const Encoded encoded = encoder(sampler);
    file.expect_bytes(label, encoded.bytes);
    EXPECT_TRUE(encoded.decodes_to_sample) << label;
    if (describer != nullptr && options.false_flag == 0) file.expect_text(label + ":effect", describer(encoded.bytes));
    return sampler;
  };
  check(type + "/empty", {.empty = true});
  for (int later = 0;; ++later) {
    const std::string label = later == 0 ? type : type + "+" + std::to_string(later);
    const Sampler full = check(label, {.later_fields = later});
    for (int flag = 1; flag <= full.flags_seen(); ++flag)
      check(label + "/false" + std::to_string(flag), {.later_fields = later, .false_flag = flag});
    if (later == full.later_fields_seen()) break;
  }
}

template <class T, auto Decode>
Encoded encode_sample(Sampler& sampler) {
  T value;
  sampler.fill_each(value);
  const std::string bytes = encode(value);
  const auto decoded = Decode(bytes);
  if (!decoded) return {bytes, false};
  if constexpr (std::same_as<decltype(*decoded), const T&>) {
    return {bytes, *decoded == value};
  } else {
    const T* alternative = std::get_if<T>(&*decoded);
    return {bytes, alternative != nullptr && *alternative == value};
  }
}

template <auto Decode, class... T>
void check_alternatives(GoldenFile& file, std::type_identity<std::variant<T...>>, Describer describer = nullptr) {
  (check_type(file, Sample<T>::kName, encode_sample<T, Decode>, describer), ...);
}

template <class... Row>
void check_rows(GoldenFile& file) {
  (check_type(file, Sample<Row>::kName, encode_sample<Row, decode<Row>>), ...);
}

// With 256 shards, every digest of a sample falls in a different one.
constexpr std::uint16_t kShardCount = 256;

std::string accepting_shards(auto accepts) {
  std::string shards;
  int count = 0;
  for (std::uint16_t shard = 0; shard <= kShardCount; ++shard) {
    if (!accepts(ShardId(shard))) continue;
    shards += " " + std::to_string(shard);
    ++count;
  }
  return count > kShardCount ? "any shard" : "shard" + shards;
}

/// The shard that accepts the command, and its outcome there. Outcomes are stored in session rows, which replicas
/// compare, so even their text is part of the format.
std::string command_effect(const std::string& bytes) {
  const kv::MemoryStore store;
  Machine machine(Shards::make(kShardCount).value());
  Outcome accepted;
  const std::string shards = accepting_shards([&](ShardId shard) {
    kv::Overlay rows(store);
    const Outcome outcome = decode_outcome(machine.apply({.shard = shard, .index = 1}, bytes, rows)).value();
    if (outcome.refusal == Refusal::kWrongShard) return false;
    accepted = outcome;
    return true;
  });
  const std::string command = decode_command(bytes) ? std::string(name(*decode_command(bytes))) : "invalid";
  return fmt::format("{}, {}, refusal {} \"{}\"", command, shards, name(accepted.refusal), accepted.detail);
}

std::string query_effect(const std::string& bytes) {
  const kv::MemoryStore store;
  const Machine machine(Shards::make(kShardCount).value());
  return accepting_shards([&](ShardId shard) {
    return !std::holds_alternative<ErrorAnswer>(decode_answer(machine.query(shard, bytes, store, {})).value());
  });
}

TEST(MetadataFormat, Commands) {
  GoldenFile file("metadata_commands.txt");
  check_alternatives<decode_command>(file, std::type_identity<Command>(), command_effect);
  file.expect_text("no_type:effect", command_effect("\1"));
  file.expect_text("truncated:effect", command_effect(encode(Renew{}).substr(0, 9)));
  file.expect_text("trailing_bytes:effect", command_effect(encode(Renew{}) + "x"));

  // These two outcomes carry the text of MetaInfo::check().
  Commit commit;
  Sampler({}).fill_each(commit);
  commit.metainfo.digest = commit.digest;
  file.expect_text("wrong_piece_count:effect", command_effect(encode(commit)));
  commit.metainfo.piece_length = 0;
  file.expect_text("zero_piece_length:effect", command_effect(encode(commit)));
}

TEST(MetadataFormat, Queries) {
  GoldenFile file("metadata_queries.txt");
  check_alternatives<decode_query>(file, std::type_identity<Query>(), query_effect);
}

TEST(MetadataFormat, AnswersAndOutcomes) {
  GoldenFile file("metadata_answers.txt");
  check_alternatives<decode_answer>(file, std::type_identity<Answer>());
  check_type(file, "Outcome", encode_sample<Outcome, decode_outcome>);
}

TEST(MetadataFormat, Rows) {
  GoldenFile file("metadata_rows.txt");
  check_rows<BlobRow, MarkRow, GoneRow, MemberRow, CollectionRow, PurgeRow, WalkRow, DeletedTagRow, PulledRow,
             SettingRow, TagRow, ManifestRow, ReferrerRow, ReferrersIndexed, PushedAs, TagVersionRow, AliasRow,
             ElsewhereRow, MetainfoRow, RefRow, TaskRow, PeerRow, RevisionBaseRow, TagHistoryRow, UsageRow, ShareRow,
             UpkeepRow>(file);
  EXPECT_GT(file.expect_declared("src/metadata/state/rows.h", "std::string encode(const ", "&"), 0);
}

template <class Enum>
std::string bytes_of(std::initializer_list<Enum> values) {
  std::string bytes;
  for (const Enum value : values) bytes += static_cast<char>(value);
  return bytes;
}

TEST(MetadataFormat, Enums) {
  GoldenFile file("metadata_enums.txt");
  {
    using enum Origin;
    file.expect_bytes("Origin", bytes_of({kPushed, kReplicated, kAdopted, kCached}));
    file.expect_bytes("Origin::kRestored", bytes_of({kRestored}));
  }
  {
    using enum TagAction;
    file.expect_bytes("TagAction", bytes_of({kUnknown, kPush, kDelete, kSet, kRevert, kUndelete, kRetention,
                                             kReplication, kImport, kRestore}));
  }
  {
    using enum BlobState;
    file.expect_bytes("BlobState", bytes_of({kArriving, kLive, kCondemned}));
  }
  {
    using enum WalkStage;
    file.expect_bytes("WalkStage", bytes_of({kIndexes, kIndexed, kBlobs, kDone}));
  }
  {
    using enum TaskKind;
    file.expect_bytes("TaskKind",
                      bytes_of({kCopy, kVerifyRef, kWriteBackBlob, kCollect, kPurge, kRemoveRefs, kWriteBackTag,
                                kReplicateTag, kDeleteBackendTag, kForgetVersion, kForgetTag, kNotify}));
  }
  {
    using enum Expectation::Kind;
    file.expect_bytes("Expectation::Kind", bytes_of({kAny, kAbsent, kRevision, kDigest}));
  }
  {
    using enum Refusal;
    file.expect_bytes("Refusal",
                      bytes_of({kNone,       kMalformed,    kWrongShard,  kNoRecord, kWrongState,   kWrongGeneration,
                                kNoMark,     kMarkNotDue,   kReferenced,  kMarked,   kGraceNotOver, kLastHolder,
                                kNotAHolder, kPushTooOld,   kNoManifest,  kTagged,   kNoTag,        kRevision,
                                kNoTask,     kTaskRevision, kTaskClaimed, kTooLarge, kNoTombstone,  kExists}));
  }
  {
    using enum Code;
    file.expect_bytes("Code", bytes_of({kInternal,       kInvalidArgument,
                                        kNotFound,       kAlreadyExists,
                                        kConflict,       kUnavailable,
                                        kOverloaded,     kDeadlineExceeded,
                                        kOutcomeUnknown, kDiskFull,
                                        kDigestMismatch, kTooLarge,
                                        kCorrupt,        kIo,
                                        kCancelled,      kClosed,
                                        kProtocol,       kUnsupported,
                                        kNotLeader,      kRangeNotSatisfiable,
                                        kDenied,         kPending}));
  }
  {
    using enum kv::Family;
    file.expect_bytes("kv::Family", bytes_of({kRaft, kTag, kManifest, kBlob, kMetainfo, kRef, kTask, kPeer, kSession}));
  }
}

TEST(MetadataFormat, Keys) {
  const ShardId shard(0x0102);
  Repository repository;
  TagName tag;
  Digest digest;
  Digest other;
  PushId push;
  RefName ref;
  TaskKey task;
  InfoHash infohash;
  PeerId peer;
  std::string text;
  Sampler({}).fill_each(repository, tag, digest, other, push, ref, task, infohash, peer, text);

  GoldenFile file("metadata_keys.txt");
  const auto pinned = [&](const char* label, const std::string& key) {
    file.expect_bytes(label, key);
    return key;
  };
  const auto is_tag = [&](const auto& parts) { return parts && parts->repository == repository && parts->tag == tag; };
  const auto is_blob_in = [&](const auto& parts) {
    return parts && parts->digest == digest && parts->repository == repository;
  };
#define KR_KEY(function, ...) pinned(#function, keys::function(__VA_ARGS__))
  EXPECT_TRUE(is_tag(keys::parse_tag(KR_KEY(tag, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_elsewhere(KR_KEY(elsewhere, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_deleted_tag(KR_KEY(deleted_tag, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_tag_version(KR_KEY(tag_version, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_pulled(KR_KEY(pulled, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_open_task(KR_KEY(open_task, shard, repository, tag))));
  EXPECT_TRUE(is_tag(keys::parse_tag_history(KR_KEY(tag_history, shard, repository, tag, 107))));
  EXPECT_TRUE(is_blob_in(keys::parse_gone(KR_KEY(gone, shard, digest, repository))));
  EXPECT_TRUE(is_blob_in(keys::parse_member(KR_KEY(member, shard, digest, repository))));
  EXPECT_TRUE(keys::parse_setting(KR_KEY(setting, text)) == text);
  EXPECT_TRUE(keys::parse_blob(KR_KEY(blob, shard, digest)) == digest);
  EXPECT_TRUE(keys::parse_blob(KR_KEY(metainfo, shard, digest)) == digest);
  EXPECT_TRUE(keys::parse_alias(KR_KEY(alias, shard, digest)) == digest);
  EXPECT_TRUE(keys::parse_collection(KR_KEY(collection, shard, digest)) == digest);
  EXPECT_TRUE(keys::parse_task(KR_KEY(task, shard, task)) == task);

  const auto tagged = keys::parse_tag_by_manifest(KR_KEY(tag_by_manifest, shard, repository, digest, tag));
  EXPECT_TRUE(is_tag(tagged) && tagged->manifest == digest);
  const auto manifest = keys::parse_manifest(KR_KEY(manifest, shard, repository, digest)).value();
  EXPECT_TRUE(manifest.repository == repository && manifest.manifest == digest);
  const auto referrer = keys::parse_referrer(KR_KEY(referrer, shard, repository, digest, other)).value();
  EXPECT_TRUE(referrer.repository == repository && referrer.subject == digest && referrer.manifest == other);
  const auto listed = keys::parse_listed(KR_KEY(listed, shard, repository, digest, other)).value();
  EXPECT_TRUE(listed.repository == repository && listed.manifest == digest && listed.index == other);
  const auto mark = keys::parse_mark(KR_KEY(mark, shard, digest, push)).value();
  EXPECT_TRUE(mark.digest == digest && mark.push == push);
  const auto purge = keys::parse_purge(KR_KEY(purge, shard, digest, text)).value();
  EXPECT_TRUE(purge.digest == digest && purge.backend == text);
  const auto reference = keys::parse_ref(KR_KEY(ref, shard, digest, ref)).value();
  EXPECT_TRUE(reference.digest == digest && reference.name == ref);
  const auto announced = keys::parse_peer(KR_KEY(peer, shard, infohash, peer)).value();
  EXPECT_TRUE(announced.infohash == infohash && announced.peer_id == peer);

  // These have no parser.
  KR_KEY(tag_after, shard, repository, text);
  KR_KEY(repository_after, shard, text);
  KR_KEY(referrers_indexed, shard, repository);
  KR_KEY(walk, shard);
  KR_KEY(usage, shard, repository);
  KR_KEY(share, shard, repository, digest);
  KR_KEY(manifest_pulled, shard, repository, digest);
  KR_KEY(upkeep, shard);
  KR_KEY(unused_alias, shard, digest);
  KR_KEY(revision_base, shard);
  KR_KEY(peer_sweep, shard);
#undef KR_KEY
  EXPECT_GT(file.expect_declared("src/metadata/state/keys.h", "std::string ", "("), 0);
}

}  // namespace
}  // namespace kraken::metadata::state::samples
