#include "src/node/backup/part.h"

#include <gtest/gtest.h>

namespace kraken::backup {
namespace {

/// Writes blob records whose sizes count up from `first`.
Part numbered_part(std::uint64_t first, std::uint64_t count) {
  PartWriter writer(testing::TempDir());
  for (std::uint64_t size = first; size < first + count; ++size)
    EXPECT_TRUE(writer.add(BlobRecord{.digest = Digest::of(std::to_string(size)), .size = size}));
  return writer.finish().value();
}

Part part_with_bytes(const std::string& bytes) {
  const auto spool = std::make_shared<Spool>(testing::TempDir());
  EXPECT_TRUE(spool->append(bytes));
  return spool;
}

/// Returns the number of records, which must count up from 0.
Result<std::uint64_t> count_in_order(Parts parts) {
  PartReader reader(std::move(parts));
  for (std::uint64_t count = 0;;) {
    KR_TRY(const auto batch, reader.next());
    if (!batch) return count;
    for (const BlobRecord& blob : batch->blobs)
      if (blob.size != count++) return fail(Code::kInternal, "record {} is out of order", blob.size);
  }
}

TEST(BackupParts, ReturnEveryRecordInOrderAcrossFramesAndParts) {
  EXPECT_EQ(count_in_order({numbered_part(0, 7000), numbered_part(0, 0), numbered_part(7000, 3)}).value(), 7003U);
}

TEST(BackupParts, ThatAreCutShortAreCorruptRatherThanShorter) {
  const Part whole = numbered_part(0, 100);
  const std::string bytes = whole->read(0, whole->size()).value();
  for (const std::size_t length : {std::size_t{5}, bytes.size() / 2, bytes.size() - 1}) {
    const auto count = count_in_order({part_with_bytes(bytes.substr(0, length)), numbered_part(100, 1)});
    ASSERT_FALSE(count) << length;
    EXPECT_EQ(count.error().code, Code::kCorrupt) << length;
  }
}

}  // namespace
}  // namespace kraken::backup
