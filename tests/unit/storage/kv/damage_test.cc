// Tables that are damaged while the store is open: no read comes back short, and rows from elsewhere mend it.

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <thread>

#include "src/base/rng.h"
#include "storage/kv/keys.h"
#include "storage/kv/rocksdb/open.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::kv {
namespace {

namespace fs = std::filesystem;

constexpr int kRows = 6'000;

std::string row_key(int row) { return shard_prefix(ShardId{7}) + fmt::format("row{:05}", row); }
std::string value(int row) { return fmt::format("{:0>60}", row); }

struct Table {
  fs::path path;
  int level = 0;
  std::string first, last;
};

class Damage : public ::testing::Test {
 protected:
  void SetUp() override {
    {
      ASSERT_TRUE(open_rocksdb(folder_, {}));
    }
    make_tables();
    ASSERT_GT(std::ranges::count(tables_, 1, &Table::level), 5);
    reopen();
  }

  /// With nothing in the cache.
  void reopen() {
    store_.reset();
    auto opened = open_rocksdb(folder_, {.block_cache_bytes = 64 << 10});
    ASSERT_TRUE(opened) << opened.error().to_string();
    store_ = std::move(*opened);
  }

  /// As a large store has them, but small: most rows in many tables of level 1, some newer ones above.
  void make_tables() {
    rocksdb::DBOptions options;
    options.file_checksum_gen_factory = rocksdb::GetFileChecksumGenCrc32cFactory();
    rocksdb::ColumnFamilyOptions family;
    family.compression = rocksdb::kNoCompression;
    family.target_file_size_base = 32 << 10;
    family.disable_auto_compactions = true;
    std::vector<rocksdb::ColumnFamilyDescriptor> families{{rocksdb::kDefaultColumnFamilyName, family}};
    for (const std::string_view name : kFamilyNames) families.emplace_back(std::string(name), family);
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    rocksdb::DB* raw_database = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, folder_.string(), families, &handles, &raw_database).ok());
    const std::unique_ptr<rocksdb::DB> database(raw_database);
    rocksdb::ColumnFamilyHandle* tags = handles[raw(Family::kTag) + 1];
    for (const int odd : {0, 1}) {  // two tables that overlap: else one would only be moved down
      for (int row = odd; row < kRows; row += 2) ASSERT_TRUE(database->Put({}, tags, row_key(row), value(row)).ok());
      ASSERT_TRUE(database->Flush({}, tags).ok());
    }
    ASSERT_TRUE(database->CompactRange({}, tags, nullptr, nullptr).ok());
    for (int row = 0; row < kRows; row += 500) ASSERT_TRUE(database->Put({}, tags, row_key(row), value(row)).ok());
    ASSERT_TRUE(database->Flush({}, tags).ok());
    rocksdb::ColumnFamilyMetaData metadata;
    database->GetColumnFamilyMetaData(tags, &metadata);
    for (const auto& level : metadata.levels)
      for (const auto& file : level.files)
        tables_.push_back({.path = folder_ / fs::path(file.name).relative_path(),
                           .level = level.level,
                           .first = file.smallestkey,
                           .last = file.largestkey});
    std::ranges::sort(tables_, {}, &Table::first);
    for (rocksdb::ColumnFamilyHandle* handle : handles) database->DestroyColumnFamilyHandle(handle);
  }

  /// A table in the middle of level 1.
  const Table& table(int skip = 3) const {
    for (const Table& one : tables_)
      if (one.level == 1 && skip-- == 0) return one;
    std::abort();
  }

  static void flip(const fs::path& path, std::size_t at) {
    std::fstream file(path, std::ios::binary | std::ios::in | std::ios::out);
    file.seekg(static_cast<std::streamoff>(at));
    const char byte = static_cast<char>(file.get());
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(byte ^ 4));
  }

  Result<int> count(std::string_view from, std::string_view to, bool reverse) const {
    int rows = 0;
    KR_CHECK(store_->scan(Family::kTag, from, to, reverse,
                          [&](std::string_view, std::string_view) { return ++rows, true; }));
    return rows;
  }

  void expect_damage(const Result<int>& read, const Table& table, std::string_view what) const {
    ASSERT_FALSE(read) << what << " gave " << *read << " rows of " << kRows;
    EXPECT_EQ(read.error().code, Code::kCorrupt) << what;
    EXPECT_NE(read.error().detail.find(table.path.filename().string()), std::string::npos)
        << what << ": " << read.error().detail;
  }

  const kraken::test::TemporaryFolder temporary_;
  const fs::path folder_ = temporary_.path() / "db";
  std::vector<Table> tables_;
  std::unique_ptr<Store> store_;
};

TEST_F(Damage, ALargeStoreOpensAtOnceAndFindsDamageInTheBackground) {
  store_.reset();
  flip(table().path, 5000);
  store_ = open_rocksdb(folder_, {.checked_at_open_max = 0, .scrub_pause = std::chrono::milliseconds(1)}).value();
  for (int tries = 0; tries < 3000 && !store_->damaged(); ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_TRUE(store_->find_gap());
}

TEST_F(Damage, AScanNeverComesBackShort) {
  ASSERT_EQ(count("", "", false).value(), kRows);
  const Table& damaged = table();
  // The first block is where RocksDB 7.8 forgets the error going up, the last one of rows where it does so going down.
  const std::size_t size = fs::file_size(damaged.path);
  for (const std::size_t at : {std::size_t{20}, size / 2, size - 2'000}) {
    reopen();
    flip(damaged.path, at);
    expect_damage(count("", "", false), damaged, fmt::format("byte {} upwards", at));
    expect_damage(count("", "", true), damaged, fmt::format("byte {} downwards", at));
    expect_damage(count(row_key(10), damaged.last, false), damaged, fmt::format("byte {} from the middle upwards", at));
    expect_damage(count(damaged.first, row_key(kRows - 10), true), damaged,
                  fmt::format("byte {} from the middle downwards", at));
    EXPECT_EQ(count("", damaged.first, false).value() + count(damaged.last + '\0', "", false).value(),
              kRows - std::stoi(damaged.last.substr(5)) + std::stoi(damaged.first.substr(5)) - 1)
        << "the other tables are as good as ever";
    flip(damaged.path, at);
  }
  EXPECT_EQ(count("", "", false).value(), kRows);
}

TEST_F(Damage, APointReadIsRightOrAnError) {
  const Table& damaged = table();
  flip(damaged.path, fs::file_size(damaged.path) / 2);
  int errors = 0;
  for (int row = 0; row < kRows; ++row) {
    const auto read = store_->get(Family::kTag, row_key(row));
    if (read) {
      ASSERT_EQ(read->value_or("none"), value(row));
      continue;
    }
    ++errors;
    EXPECT_EQ(read.error().code, Code::kCorrupt);
    EXPECT_NE(read.error().detail.find(damaged.path.filename().string()), std::string::npos) << read.error().detail;
    EXPECT_GE(row_key(row), damaged.first);
    EXPECT_LE(row_key(row), damaged.last);
  }
  EXPECT_GT(errors, 10);
  EXPECT_LT(errors, 100) << "one block's rows";
}

// Blocks are counted on their way into the cache; here it has room for a few of them.
TEST_F(Damage, AHealthyStoreIsNeverCalledDamaged) {
  Rng rng(5);
  for (int turn = 0; turn < 400; ++turn) {
    const int first = static_cast<int>(rng.below(kRows)), most = static_cast<int>(rng.below(300));
    int rows = 0;
    const auto scanned =
        store_->scan(Family::kTag, row_key(first), "", turn % 2 == 0, [&](std::string_view, std::string_view) {
          EXPECT_TRUE(store_->get(Family::kTag, row_key(static_cast<int>(rng.below(kRows))))) << "within a scan";
          return ++rows < most;
        });
    ASSERT_TRUE(scanned) << scanned.error().to_string();
    if (turn % 20 != 0) continue;
    // Erased ranges, and tables that appear and go meanwhile.
    Batch batch;
    batch.erase_range(Family::kTag, row_key(first), row_key(first + 100));
    for (int row = first; row < std::min(first + 100, kRows); ++row) batch.put(Family::kTag, row_key(row), value(row));
    ASSERT_TRUE(store_->write(batch, Durability::kBuffered));
    ASSERT_TRUE(store_->flush());
  }
}

// As another replica does it: writes the rows of each gap anew, and has the damaged table removed. Returns how many
// rows were asked for.
class Mended : public Damage {
 protected:
  int mend() {
    int asked = 0;
    for (int tables = 0; const auto gap = store_->find_gap(); ++tables) {
      EXPECT_LT(tables, 10);
      EXPECT_EQ(gap->family, Family::kTag);
      Batch batch;
      batch.erase_range(gap->family, gap->from, gap->to);
      for (int row = 0; row < kRows; ++row) {
        if (row_key(row) < gap->from || row_key(row) >= gap->to) continue;
        batch.put(gap->family, row_key(row), value(row));
      }
      EXPECT_TRUE(store_->write(batch, Durability::kSynced));
      const int rows = static_cast<int>(batch.operations().size()) - 1;
      asked += rows;
      EXPECT_EQ(count(gap->from, gap->to, false).value_or(-1), rows) << "with the damaged table still there";
      const auto dropped = store_->drop_table(*gap);
      EXPECT_TRUE(dropped) << dropped.error().to_string();
      EXPECT_FALSE(fs::exists(folder_ / fs::path(gap->table).relative_path()));
      if (!dropped || tables == 10) break;
    }
    EXPECT_FALSE(store_->damaged());
    return asked;
  }
  void expect_all() {
    for (const bool reverse : {false, true}) EXPECT_EQ(count("", "", reverse).value_or(-1), kRows);
    for (int row = 0; row < kRows; ++row) ASSERT_EQ(store_->get(Family::kTag, row_key(row)).value(), value(row));
  }
};

TEST_F(Mended, TablesBelowLevel0AreReplacedAndTheStoreStartsAgain) {
  EXPECT_FALSE(store_->find_gap());
  EXPECT_FALSE(store_->damaged());
  std::unique_ptr<View> before = store_->snapshot();
  flip(table(1).path, 20);
  flip(table(4).path, fs::file_size(table(4).path) / 2);
  flip(table(4).path, fs::file_size(table(4).path) - 2'000);
  ASSERT_FALSE(count("", "", false));
  EXPECT_TRUE(store_->damaged());
  const int asked = mend();
  EXPECT_GT(asked, 100);
  EXPECT_LT(asked, 1'500) << "a table has some 350 rows";
  const auto old = before->get(Family::kTag, row_key(1));
  ASSERT_FALSE(old) << "it could lack what the removed tables had";
  EXPECT_EQ(old.error().code, Code::kUnavailable);
  before.reset();
  expect_all();
  reopen();
  expect_all();
}

TEST_F(Mended, SoAreThoseOfLevel0) {
  const auto top = std::ranges::find(tables_, 0, &Table::level);
  ASSERT_NE(top, tables_.end());
  flip(top->path, 20);
  ASSERT_FALSE(count("", "", false));
  mend();
  expect_all();
  reopen();
  expect_all();
}

// It needs every block of its tables; the process used to end, and never started again.
TEST_F(Mended, ACompactionThatMeetsDamageEndsNothing) {
  flip(table().path, fs::file_size(table().path) / 2);
  for (int turn = 0; turn < 6; ++turn) {
    Batch batch;
    for (int row = turn; row < kRows; row += 6) batch.put(Family::kTag, row_key(row), value(row));
    ASSERT_TRUE(store_->write(batch, Durability::kBuffered));
    ASSERT_TRUE(store_->flush());
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!store_->damaged() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  ASSERT_TRUE(store_->damaged()) << "no compaction met it";
  mend();
  expect_all();
  reopen();
  expect_all();
}

}  // namespace
}  // namespace kraken::kv
