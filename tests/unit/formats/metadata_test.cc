// Golden bytes of the replicated metadata (docs/formats/metadata.md).

#include <gtest/gtest.h>

#include "src/node/metadata/state/describe.h"
#include "src/node/metadata/state/machine.h"
#include "src/node/metadata/state/tables.h"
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

template <class Row>
Row sampled_type(const Row&);
template <class Row>
Row sampled_type(const std::optional<Row>&);

template <class T, class Row>
Encoded encode_row(Sampler& sampler) {
  Row row;
  sampler.fill_each(row);
  const std::string bytes = T::encode(row);
  const auto decoded = T::decode(bytes);
  return {bytes, decoded && *decoded == row};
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
  for_each_table([&]<class T>(const T&) {
    using Row = decltype(sampled_type(typename T::Row()));
    if constexpr (!std::same_as<Row, NoValue> && !std::same_as<Row, std::string>)
      check_type(file, Sample<Row>::kName, encode_row<T, Row>);
  });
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
    file.expect_bytes("Origin::kLoaded", bytes_of({kLoaded}));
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
  GoldenFile families("metadata_families.txt");
  std::set<std::string_view> pinned;
  const auto pin = [&]<class T>(const T& table, const T::Key& key) {
    const std::string bytes = table.key(table.name == kSettings.name ? kSystemShard : shard, key);
    file.expect_bytes(std::string(table.name), bytes);
    EXPECT_TRUE(table.parse(bytes) == typename T::Parts(key.parts)) << table.name;
    families.expect_text(std::string(table.name), std::string(kv::name(table.kFamily)));
    EXPECT_FALSE(describe(table.kFamily, bytes, "").key.contains(" key=")) << table.name;
    pinned.insert(table.name);
  };
  pin(kTags, {repository, tag});
  pin(kTagsByManifest, {repository, digest, tag});
  pin(kTagVersions, {repository, tag});
  pin(kElsewhere, {repository, tag});
  pin(kDeletedTags, {repository, tag});
  pin(kTagPulls, {repository, tag});
  pin(kSettings, {text});
  pin(kOpenTasks, {repository, tag});
  pin(kTagHistory, {repository, tag, history_slot(107)});
  pin(kRevisionBase, {});
  pin(kManifests, {repository, digest});
  pin(kReferrers, {repository, digest, other});
  pin(kListings, {repository, digest, other});
  pin(kReferrersIndexed, {repository});
  pin(kUsages, {repository});
  pin(kShares, {repository, digest});
  pin(kManifestPulls, {repository, digest});
  pin(kReferrersCached, {repository, digest});
  pin(kUpkeep, {});
  pin(kBlobs, {digest});
  pin(kMarks, {digest, push});
  pin(kGone, {digest, repository});
  pin(kCollections, {digest});
  pin(kWalk, {});
  pin(kMembers, {digest, repository});
  pin(kPurges, {digest, text});
  pin(kMetainfos, {digest});
  pin(kAliases, {digest});
  pin(kUnusedAliases, {digest});
  pin(kRefs, {digest, ref.repository, ref.manifest, ref.push});
  pin(kTasks, {task});
  pin(kPeers, {infohash, peer});
  pin(kPeerSweep, {});
  pin(kAllowances, {repository});
  pin(kReleased, {repository, digest});
  pin(kGarbage, {digest});
  pin(kGarbageSums, {repository});
  pin(kLastPulls, {repository, digest});
  pin(kHostPulls, {digest, repository, text});
  pin(kPullOrder, {std::uint64_t{0x0102030405060708}});
  pin(kPullRecord, {});
  for_each_table(
      [&](const auto& table) { EXPECT_TRUE(pinned.contains(table.name)) << table.name << " has no golden key"; });

  KeyRange tags = kTags.range(shard, repository), repositories = kTags.range(shard);
  tags.skip_past_name(text);
  repositories.skip_past_name(text, '\1');
  file.expect_bytes("tag_after", tags.from);
  file.expect_bytes("repository_after", repositories.from);
}

}  // namespace
}  // namespace kraken::metadata::state::samples
