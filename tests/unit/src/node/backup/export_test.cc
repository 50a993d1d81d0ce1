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

}  // namespace
}  // namespace kraken::backup
