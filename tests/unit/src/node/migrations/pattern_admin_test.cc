// Which clusters may have `admin` on a pattern in their configuration.

#include "src/node/migrations/pattern_admin.h"

#include "consensus/group/identity.h"
#include "src/node/metadata/state/tables.h"
#include "src/node/migrations/migrations.h"
#include "storage/kv/memory/memory_store.h"
#include "tests/unit/src/node/metadata/fake_port.h"
#include "tests/unit/src/node/migrations/archives.h"

namespace kraken::migrations::test {
namespace {

config::NodeConfig with_rule(const std::string& pattern, const std::string& permission) {
  config::NodeConfig config;
  config.access.rules.push_back({.repositories = {pattern}, .to = {"user:ann"}, .may = {permission}});
  return config;
}

std::optional<Code> code_of(const Result<>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

struct Stored {
  std::uint32_t applied;  // the version in the system shard's rows
  std::uint32_t heard;    // the version in the node's copy
  std::string setting{};  // the one that the shard has, if any
};

std::optional<Code> check(const Stored& stored) {
  const auto id = group::Incarnation::random();
  auto state =
      group::found_cluster(id, id, 1, 3, {{.node = {.label = "a", .host = "a", .port = 1}, .incarnation = id}});
  kv::Batch batch;
  state.feature_version = stored.applied;
  batch.put(kv::Family::kSession, group::system_state_key(), encode(state));
  state.feature_version = stored.heard;
  ++state.revision;
  batch.put(kv::Family::kRaft, group::system_copy_key(), encode(state));
  const auto& settings = metadata::state::kSettings;
  if (!stored.setting.empty())
    batch.put(settings.kFamily, settings.key(metadata::kSystemShard, {stored.setting}),
              settings.encode({.value = "", .revision = 1}));
  kv::MemoryStore store;
  EXPECT_TRUE(store.write(batch, kv::Durability::kSynced));
  return code_of(check_rules(with_rule("team/**", "admin").access, store));
}

TEST(PatternAdmin, IsRefusedWhereItAllowedOnlyPreheating) {
  for (std::uint32_t version = 1; version <= 4; ++version)
    EXPECT_EQ(check({version, version}), Code::kDenied) << version;
  EXPECT_EQ(check({5, 5}), std::nullopt);
  EXPECT_EQ(check({6, 6}), Code::kDenied);
  EXPECT_EQ(check({6, 6, metadata::kHadTeams.of()}), std::nullopt);
  EXPECT_EQ(check({7, 7}), std::nullopt);
}

TEST(PatternAdmin, StaysRefusedAfterTheRaiseUntilTheRolloutIsFinished) {
  EXPECT_EQ(check({7, 7, metadata::kPreheatOnly.of()}), Code::kDenied);
  EXPECT_EQ(check({7, group::kKnownVersion, metadata::kPreheatOnly.of()}), std::nullopt);
}

TEST(PatternAdmin, HearingOfARaiseAllowsNothingMore) {
  EXPECT_EQ(check({4, 6}), Code::kDenied);
  EXPECT_EQ(check({5, 7}), std::nullopt);
  EXPECT_EQ(check({4, 7}), Code::kUnavailable);
  EXPECT_EQ(check({6, 7}), Code::kUnavailable);
}

TEST(PatternAdmin, TheRaiseNotesWhichClustersHadTheOldMeaning) {
  const auto is_noted = [](std::uint32_t version, bool had_teams) {
    metadata::test::FakePort port;
    metadata::Client client(port, {}, port.blocks);
    net::Loop loop;
    const auto wait = [&loop](auto task) { return net::block_on(loop.executor(), std::move(task)); };
    if (had_teams) {
      EXPECT_TRUE(wait(client.settings().put(metadata::kHadTeams.of(), "")));
    }
    EXPECT_TRUE(wait(note_preheat_only(client.settings(), version)));
    return wait(client.settings().get(metadata::kPreheatOnly.of())).value().exists();
  };
  EXPECT_TRUE(is_noted(4, false));
  EXPECT_FALSE(is_noted(5, false));
  EXPECT_TRUE(is_noted(6, false));
  EXPECT_FALSE(is_noted(6, true));
}

TEST(PatternAdmin, AnEmptyStoreCannotTell) {
  const kv::MemoryStore empty;
  EXPECT_EQ(code_of(check_rules(with_rule("team/**", "admin").access, empty)), Code::kUnavailable);
  EXPECT_TRUE(check_rules(with_rule("team/**", "preheat").access, empty));
  EXPECT_TRUE(check_rules(with_rule("**", "admin").access, empty));
}

TEST(PatternAdmin, ReleasedDataTells) {
  const config::Access access = with_rule("team/**", "admin").access;
  const Archive without_teams("a5d0580"), with_teams("863d2d4");
  EXPECT_EQ(code_of(check_rules(access, *without_teams.open(0))), Code::kDenied);
  EXPECT_EQ(code_of(check_rules(access, *with_teams.open(0))), std::nullopt);
}

}  // namespace
}  // namespace kraken::migrations::test
