#include "src/node/backup/export.h"

#include <gtest/gtest.h>

#include <set>

#include "src/node/metadata/state/tables.h"
#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::backup {
namespace {

namespace state = metadata::state;

/// Notes the family and kind of each read.
class WatchedView final : public kv::View {
 public:
  explicit WatchedView(const kv::View& rows) : rows_(rows) {}

  Result<std::optional<std::string>> get(kv::Family family, std::string_view key) const override {
    reads.emplace(family, key[2]);
    return rows_.get(family, key);
  }
  Result<> scan(kv::Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    reads.emplace(family, from[2]);
    return rows_.scan(family, from, to, reverse, each);
  }

  mutable std::set<std::pair<kv::Family, std::uint8_t>> reads;

 private:
  const kv::View& rows_;
};

TEST(Export, ReadsEveryTableThatIsDeclaredAsSaved) {
  using state::test::digest;
  state::test::World world;
  world.push_blob(digest(1), {1});
  state::PutManifest referrer = world.put_command(digest(1), {}, world.push());
  referrer.subject = digest(2);
  ASSERT_TRUE(world.apply(referrer).done());

  const WatchedView view(world.rows);
  PartWriter out(testing::TempDir());
  for (const Rows which : {Rows::kRepositories, Rows::kBlobs, Rows::kSettings})
    ASSERT_TRUE(export_rows({view, world.shard, world.now, {}}, which, out));
  state::for_each_table([&](const auto& table) {
    EXPECT_TRUE(!table.backup.is_saved || view.reads.contains({table.kFamily, table.kKind})) << table.name;
  });
}

/// Returns the manifests and tags that a backup at that Unix time saves. They must fit into one batch.
Records exported(const state::test::World& world, Rows which, std::uint64_t now_ms) {
  PartWriter out(testing::TempDir());
  EXPECT_TRUE(export_rows({world.rows, world.shard, world.now, {now_ms, ""}}, which, out));
  return PartReader(Parts{out.finish().value()}).next().value().value_or(Records());
}

void push_tag(state::test::World& world, const std::string& name, const state::Provenance& provenance) {
  state::PutManifest put = world.put_command(Digest::of(name), {}, world.push(), {state::test::tag(name)});
  put.provenance = provenance;
  ASSERT_TRUE(world.apply(put).done());
}

TEST(Export, SavesCachedImagesOnlyOnRequest) {
  state::test::World world;
  push_tag(world, "cached", {state::Origin::kCached, 1000});
  push_tag(world, "pushed", {state::Origin::kPushed, 1000});

  const Records own = exported(world, Rows::kRepositories, 9000);
  ASSERT_EQ(own.tags.size(), 1U);
  EXPECT_EQ(own.tags[0].tag.str(), "pushed");
  ASSERT_EQ(own.manifests.size(), 1U);
  EXPECT_EQ(own.manifests[0].digest, Digest::of("pushed"));

  const Records all = exported(world, Rows::kRepositoriesWithCached, 9000);
  ASSERT_EQ(all.tags.size(), 2U);
  EXPECT_TRUE(all.tags[0].cached);
  EXPECT_EQ(all.manifests.size(), 2U);
}

// After a restore, retention has only these times to tell which tags are the newest.
TEST(Export, KeepsTheOrderOfPushesDespiteSkewedClocks) {
  state::test::World world;
  push_tag(world, "c", {state::Origin::kPushed, 5000});
  push_tag(world, "b", {state::Origin::kPushed, 4000});
  push_tag(world, "a", {state::Origin::kPushed, 50'000});

  const Records saved = exported(world, Rows::kRepositories, 9000);
  ASSERT_EQ(saved.tags.size(), 3U);
  EXPECT_EQ(saved.tags[0].time_ms, 9000U) << "no push is later than the backup";
  EXPECT_EQ(saved.tags[1].time_ms, 5001U);
  EXPECT_EQ(saved.tags[2].time_ms, 5000U);
}

}  // namespace
}  // namespace kraken::backup
