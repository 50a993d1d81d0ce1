// Any stored directory may hold entries that it has not applied yet, and replicas compare a digest of all that they
// write. So this build must give every released entry exactly the effect that its release gave it.

#include "consensus/group/identity.h"
#include "consensus/group/replica.h"
#include "consensus/group/storage/apply_turn.h"
#include "src/node/metadata/machine.h"
#include "storage/kv/memory/memory_store.h"
#include "tests/unit/src/node/migrations/archives.h"

namespace kraken::migrations::test {
namespace {

/// Applies the entries of `stored` up to `last` to an empty store, and returns the digest of what they wrote.
Result<group::StateDigest> replay(const kv::View& stored, metadata::Shards shards, kv::ShardId shard,
                                  raft::Index last) {
  const kv::MemoryStore empty;
  metadata::Machine machine(shards);
  group::Sessions sessions;
  group::ApplyTurn turn(empty, machine, sessions);
  turn.begin(shard,
             {.index = group::kGenesisIndex, .term = group::kGenesisTerm, .digest = group::StateDigest::first()});
  KR_TRY(const auto entries, group::read_entries(stored, shard, group::kGenesisIndex + 1, last, SIZE_MAX));
  for (const raft::Entry& entry : entries) KR_CHECK(turn.apply(shard, entry));
  return turn.at(shard).digest;
}

/// Returns the number of entries that it has replayed.
std::uint64_t check_node(const kv::View& store) {
  const auto shards = metadata::Shards::make(group::load_identity(store).value().identity.value().shards).value();
  std::uint64_t entries = 0;
  for (std::uint32_t i = 0; i < shards.count(); ++i) {
    const kv::ShardId shard = shards.at(i);
    const group::LoadedLog log = group::load_log(store, shard).value();
    if (log.boot.snap_index != group::kGenesisIndex || log.applied.index == group::kGenesisIndex) continue;
    const auto digest = replay(store, shards, shard, log.applied.index);
    EXPECT_EQ(digest ? digest->hex() : digest.error().to_string(), log.applied.digest.hex())
        << "shard " << shard.value() << "; `kraken inspect log` shows its entries";
    entries += raft::distance(group::kGenesisIndex, log.applied.index);
  }
  return entries;
}

class Replay : public testing::TestWithParam<std::string> {};

TEST_P(Replay, ReleasedEntriesWriteWhatTheyWroteThen) {
  const Archive archive(GetParam());
  for (int node = 0; node < Archive::kNodes; ++node) {
    SCOPED_TRACE(fmt::format("node{}", node));
    const std::uint64_t entries = check_node(*archive.open(node));
    EXPECT_GT(entries, 0U) << "no log begins at the genesis index";
    RecordProperty(fmt::format("entries_of_node{}", node), std::to_string(entries));
  }
}

INSTANTIATE_TEST_SUITE_P(Archives, Replay, testing::ValuesIn(archive_names()), [](const auto& archive) {
  std::string name = archive.param;
  std::ranges::replace(name, '-', '_');
  return name;
});

}  // namespace
}  // namespace kraken::migrations::test
