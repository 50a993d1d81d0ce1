#include <gtest/gtest.h>
#include <rocksdb/utilities/stackable_db.h>

#include "storage/kv/keys.h"
#include "storage/kv/rocksdb/damage.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::kv::rocks {
namespace {

struct BusyDatabase final : rocksdb::StackableDB {
  using StackableDB::StackableDB;
  rocksdb::Status IngestExternalFiles(const std::vector<rocksdb::IngestExternalFileArg>& tables) override {
    return refusals-- > 0 ? rocksdb::Status::TryAgain() : StackableDB::IngestExternalFiles(tables);
  }
  int refusals = 0;
};

TEST(SnapshotImport, SurvivesABusyStore) {
  const kraken::test::TemporaryFolder temporary;
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, temporary.path() / "db", &opened).ok());
  BusyDatabase db(opened);
  Handles handles{};
  std::vector<std::unique_ptr<rocksdb::ColumnFamilyHandle>> owned;
  for (auto& handle : handles) {
    ASSERT_TRUE(db.CreateColumnFamily({}, std::to_string(owned.size()), &handle).ok());
    owned.emplace_back(handle);
  }
  Damage damage;
  const ShardId shard(1);
  const std::string key = shard_prefix(shard) + "key";
  const std::string large(kIngestedBytesMin, 'v');
  const auto import_row = [&]() -> Result<> {
    const auto rows = begin_import(db, handles, shard, temporary.path() / "import", damage, nullptr);
    KR_CHECK(rows->add(family_at(1), key, large));
    return rows->commit(Batch());
  };

  std::string value;
  db.refusals = 1000;
  const auto refused = import_row();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kUnavailable);
  EXPECT_TRUE(db.Get({}, handles[1], key, &value).IsNotFound());

  db.refusals = 2;
  ASSERT_TRUE(import_row());
  ASSERT_TRUE(db.Get({}, handles[1], key, &value).ok());
  EXPECT_EQ(value, large);
}

}  // namespace
}  // namespace kraken::kv::rocks
