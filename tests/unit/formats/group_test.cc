// Golden bytes of the system group's commands and of the rows that consensus/group stores (docs/formats/raft_log.md).

#include <gtest/gtest.h>

#include <filesystem>
#include <functional>

#include "consensus/group/identity.h"
#include "consensus/group/log_store.h"
#include "consensus/group/replica.h"
#include "consensus/group/runtime/snapshot_files.h"
#include "consensus/group/storage/sessions.h"
#include "src/base/hex.h"
#include "storage/kv/memory/memory_store.h"
#include "tests/unit/formats/golden_file.h"

namespace kraken::group::samples {
namespace {

using golden::GoldenFile;
using raft::Index;
using raft::ReplicaId;
using raft::Term;

constexpr ShardId kShard{0x0102};

Incarnation incarnation(char byte) { return Incarnation::from(std::string(15, byte) + '\xff'); }

/// Most of these types have no operator==. Their fields all differ, so encoding the decoded value checks the decoder.
template <class T>
void check(GoldenFile& file, const std::string& label, const T& value, auto encoder, auto decoder) {
  const std::string bytes = encoder(value);
  file.expect_bytes(label, bytes);
  const auto decoded = decoder(bytes);
  ASSERT_TRUE(decoded.has_value()) << label << ": " << decoded.error().detail;
  EXPECT_EQ(to_hex(encoder(*decoded)), to_hex(bytes)) << label;
}

constexpr auto kEncode = [](const auto& value) { return encode(value); };

Stamp sample_stamp() {
  return {.incarnation = incarnation(0x21), .boot_epoch = 0x22, .session = 0x23, .sequence = 0x25, .low = 0x24};
}

raft::SnapMeta sample_snap_meta() {
  return {.index = Index{0x21},
          .term = Term{0x22},
          .conf = {.voters = {ReplicaId{3}, ReplicaId{4}},
                   .outgoing = {ReplicaId{5}, ReplicaId{6}},
                   .learners = {ReplicaId{7}},
                   .learners_next = {ReplicaId{6}},
                   .placement_epoch = 0x23,
                   .next_replica = 0x24},
          .snap_id = 0x25};
}

SystemState sample_state(std::uint32_t version) {
  SystemState state{.cluster_id = incarnation(0x21),
                    .founder = incarnation(0x22),
                    .shards = 4,
                    .replicas = 5,
                    .recovery_epoch = 0x23,
                    .feature_version = version,
                    .revision = 0x24,
                    .epoch = 0x25,
                    .next_member = 0x40,
                    .nodes = {},
                    .satisfied = {true, true, false, true}};
  std::uint32_t member = 0x30;
  for (const NodeState node_state : {NodeState::kActive, NodeState::kLeaving, NodeState::kDead}) {
    ++member;
    state.nodes.push_back({.label = "n" + std::to_string(member),
                           .host = "host",
                           .port = 0x26,
                           .weight = 1.5,
                           .incarnation = incarnation(static_cast<char>(member)),
                           .state = node_state,
                           .member = member});
  }
  return state;
}

TEST(GroupFormat, SystemCommands) {
  GoldenFile file("group_commands.txt");
  std::set<std::size_t> covered;
  const auto check_command = [&](const char* label, const SystemCommand& command) {
    covered.insert(command.index());
    check(file, label, command, kEncode, decode_system_command);
  };
  const WishNode node{.label = "label", .host = "host", .port = 0x22, .weight = 1.5};
  check_command(
      "AdoptRing",
      AdoptRing{.prev_epoch = 0x21, .force = true, .nodes = {{.node = node, .incarnation = incarnation(0x23)}}});
  check_command("Replace",
                Replace{.label = "label", .old_incarnation = incarnation(0x21), .new_incarnation = incarnation(0x22)});
  check_command("Satisfied", Satisfied{.epoch = 0x21, .shard = kShard});
  check_command("RaiseVersion", RaiseVersion{.epoch = 0x21, .version = 0x22});
  EXPECT_EQ(covered.size(), std::variant_size_v<SystemCommand>) << "a system command has no golden bytes";

  const auto check_envelope = [&](const char* label, Envelope::Kind kind, std::string_view command) {
    check(file, label, Envelope{.kind = kind, .advance = Duration(0x26), .stamp = sample_stamp(), .command = command},
          kEncode, decode_envelope);
  };
  check_envelope("Envelope/command", Envelope::Kind::kCommand, "command");
  check_envelope("Envelope/open_session", Envelope::Kind::kOpenSession, "");
  check_envelope("Envelope/later_command", Envelope::Kind::kLaterCommand, "command");
}

TEST(GroupFormat, Keys) {
  GoldenFile file("group_keys.txt");
  file.expect_bytes("hard_state", hard_state_key(kShard));
  file.expect_bytes("snap_meta", snap_meta_key(kShard));
  file.expect_bytes("entry", entry_key(kShard, Index{0x21}));
  file.expect_bytes("fence", fence_key(kShard));
  file.expect_bytes("applied", applied_key(kShard));
  file.expect_bytes("replica", replica_key(kShard));
  file.expect_bytes("tombstone", tombstone_key(kShard));
  file.expect_bytes("identity", identity_key());
  file.expect_bytes("system_copy", system_copy_key());
  file.expect_bytes("pledge", pledge_key());
  file.expect_bytes("peer", peer_key("label"));
  file.expect_bytes("filling", filling_key());
  file.expect_bytes("recovery", recovery_key());
  file.expect_bytes("system_state", system_state_key());
  int declared = 0;
  for (const auto& entry : std::filesystem::directory_iterator("consensus/group"))
    if (entry.path().extension() == ".h") declared += file.expect_declared(entry.path(), "std::string ", "_key(");
  EXPECT_GT(declared, 0);
}

void check_log_rows(GoldenFile& file) {
  const auto check_entry = [&](const char* label, raft::Kind kind, const raft::Bytes& data) {
    check(file, label, raft::Entry{.term = Term{0x21}, .index = Index{0x22}, .kind = kind, .data = data},
          std::bind_front(encode_entry, kShard), std::bind_front(decode_entry, kShard, Index{0x22}));
  };
  check_entry("Entry/noop", raft::Kind::kNoop, nullptr);
  check_entry("Entry/data", raft::Kind::kData, std::make_shared<const std::string>("data"));
  check_entry("Entry/config", raft::Kind::kConfig, raft::encode_conf(sample_snap_meta().conf));
  check(file, "HardState", raft::HardState{.term = Term{0x21}, .vote = ReplicaId{0x22}},
        std::bind_front(encode_hard_state, kShard), std::bind_front(decode_hard_state, kShard));
  check(file, "SnapMeta", sample_snap_meta(), std::bind_front(encode_snap_meta, kShard),
        std::bind_front(decode_snap_meta, kShard));
  check(file, "AppliedState",
        AppliedState{
            .index = Index{0x21}, .term = Term{0x22}, .now = Duration(0x23), .digest = {.high = 0x24, .low = 0x25}},
        encode_applied, decode_applied);
}

void check_node_rows(GoldenFile& file) {
  check(file, "Identity",
        Identity{.label = "label",
                 .shards = 0x20,
                 .incarnation = incarnation(0x21),
                 .boot_epoch = 0x22,
                 .run = 0x23,
                 .earlier = {0x24, 0x25}},
        kEncode, decode_identity);
  check(file, "PeerMemory", PeerMemory{.incarnation = incarnation(0x21), .boot_epoch = 0x22, .run = 0x23}, kEncode,
        decode_peer);
  check(file, "recovery_epoch", std::uint64_t{0x21}, encode_recovery_epoch, decode_recovery_epoch);
  for (std::uint32_t version = kFirstVersion; version <= kKnownVersion; ++version)
    check(file, "SystemState/version" + std::to_string(version), sample_state(version), kEncode, decode_system_state);
}

void check_replica_rows(GoldenFile& file) {
  const kv::MemoryStore store;
  kv::Overlay rows(store);
  const auto put = [&](const char* label, const std::string& key, const std::string& value) {
    file.expect_bytes(label, value);
    rows.put(kv::Family::kRaft, key, value);
  };
  put("fence", fence_key(kShard), encode_fence(kShard, "reason"));
  put("replica", replica_key(kShard), encode_replica(kShard, ReplicaId{0x21}));
  put("tombstone", tombstone_key(kShard), encode_tombstone(kShard, 0x22));
  EXPECT_EQ(load_fence(rows, kShard).value(), "reason");
  EXPECT_TRUE(load_replica(rows, kShard).value() == ReplicaId{0x21});
  EXPECT_EQ(load_tombstone(rows, kShard).value(), 0x22u);
}

void check_session_rows(GoldenFile& file) {
  const kv::MemoryStore store;
  kv::Overlay rows(store);
  const Stamp stamp = sample_stamp();
  const ApplyContext context{.shard = kShard, .index = stamp.session, .term = 0x26, .now = Duration(0x27)};
  const Envelope open{.kind = Envelope::Kind::kOpenSession, .stamp = stamp, .command = {}};
  const Envelope command{.kind = Envelope::Kind::kCommand, .stamp = stamp, .command = {}};
  Sessions written;
  file.expect_bytes("session_id", written.check(context, open, rows).answer.result);
  ASSERT_TRUE(written.check(context, command, rows).fresh);
  written.executed(context, stamp, "result", rows);
  ASSERT_TRUE(rows.scan(kv::Family::kSession, "", "\xff", false, [&](std::string_view key, std::string_view value) {
    file.expect_bytes("session/" + to_hex(key), value);
    return true;
  }));

  Sessions loaded;
  ASSERT_TRUE(loaded.load(kShard, rows));
  EXPECT_EQ(loaded.check(context, command, rows).answer.result, "result");
}

TEST(GroupFormat, Rows) {
  GoldenFile file("group_rows.txt");
  check_log_rows(file);
  check_node_rows(file);
  check_replica_rows(file);
  check_session_rows(file);
  const SnapshotManifest::File table{
      .family = kv::Family::kBlob, .rows = 0x26, .bytes = 0x27, .digest = Digest::of("table")};
  check(file, "SnapshotManifest",
        SnapshotManifest{.shard = kShard, .meta = sample_snap_meta(), .state_digest = "digest", .files = {table}},
        kEncode, decode_manifest);
}

}  // namespace
}  // namespace kraken::group::samples
