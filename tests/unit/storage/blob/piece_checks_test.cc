#include "storage/blob/piece_checks.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <thread>

#include "src/base/file.h"
#include "src/base/page_cache.h"
#include "src/base/rng.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::blob {
namespace {

constexpr std::uint64_t kCheckedPiece = 4 * PieceChecks::kUnitBytes;

std::string random_blob(std::size_t bytes, std::uint64_t seed) {
  Rng rng(seed);
  std::string blob(bytes, '\0');
  for (auto& byte : blob) byte = static_cast<char>(rng.next());
  return blob;
}

class PieceChecksTest : public ::testing::Test {
 protected:
  void SetUp() override {
    auto opened = file::open(folder.path() / "data", O_RDWR | O_CREAT);
    ASSERT_TRUE(opened);
    fd = *std::move(opened);
    ASSERT_TRUE(file::write_at(fd.get(), blob, 0));
    PieceChecks::without_readahead(fd.get());
  }
  /// As a disk does it: the byte is another one, and not in memory.
  void damage(std::uint64_t offset) {
    const char wrong = static_cast<char>(blob[offset] ^ 1);
    ASSERT_TRUE(file::write_at(fd.get(), std::string_view(&wrong, 1), offset));
    forget();
  }
  void forget() {
    ASSERT_EQ(::fsync(fd.get()), 0);
    ASSERT_EQ(::posix_fadvise(fd.get(), 0, 0, POSIX_FADV_DONTNEED), 0);
    ASSERT_FALSE(file::in_page_cache(fd.get(), 0, 1)) << "the tests' folder has to be on a disk";
  }
  std::string read(PieceChecks& checks, std::uint64_t offset, std::size_t bytes) {
    std::string content(bytes, '\0');
    auto got = checks.read(fd.get(), offset, content);
    if (!got) return got.error().to_string();
    content.resize(*got);
    return content;
  }

  const test::TemporaryFolder folder;
  UniqueFd fd;
  const std::string blob = random_blob(2 * kCheckedPiece + 1000, 3);
  const MetaInfo metainfo = make_metainfo(blob, kCheckedPiece);
};

TEST_F(PieceChecksTest, WhatNobodyComparedIsNotReadyAlthoughItIsInMemory) {
  PieceChecks checks(metainfo);
  ASSERT_TRUE(file::in_page_cache(fd.get(), 0, blob.size()));
  EXPECT_FALSE(checks.ready(fd.get(), 0, 1));
  EXPECT_EQ(read(checks, kCheckedPiece + 5, 100), blob.substr(kCheckedPiece + 5, 100));
  EXPECT_TRUE(checks.ready(fd.get(), kCheckedPiece, kCheckedPiece));  // its whole piece was compared for that
  EXPECT_FALSE(checks.ready(fd.get(), kCheckedPiece, kCheckedPiece + 1));
  ASSERT_TRUE(checks.check(fd.get(), 2));
  EXPECT_TRUE(checks.ready(fd.get(), kCheckedPiece, kCheckedPiece + 1000));
  EXPECT_FALSE(checks.damaged());
}

TEST_F(PieceChecksTest, ACrowdThatWantsOnePieceHasItReadOnce) {
  const auto bytes_read = [] {
    const std::string io = file::read_all("/proc/self/io", 4096).value();
    return std::stoull(io.substr(io.find(' ')));  // rchar
  };
  const std::string piece(32 << 20, 'p');
  ASSERT_TRUE(file::write_at(fd.get(), piece, 0));
  PieceChecks checks(make_metainfo(piece, piece.size()));
  const std::uint64_t before = bytes_read();
  {
    std::array<std::jthread, 8> crowd;
    for (std::jthread& one : crowd) one = std::jthread([&] { EXPECT_TRUE(checks.make_ready(fd.get(), 0, 1024)); });
  }
  EXPECT_EQ((bytes_read() - before) / piece.size(), 1U);
  damage(5000);
  EXPECT_EQ(checks.make_ready(fd.get(), 0, 1024).error().code, Code::kCorrupt);
}

TEST_F(PieceChecksTest, WhatLeftMemoryIsReadAndComparedAgain) {
  PieceChecks checks(metainfo);
  for (std::uint32_t piece = 0; piece < metainfo.piece_count(); ++piece) ASSERT_TRUE(checks.check(fd.get(), piece));
  forget();
  EXPECT_FALSE(checks.ready(fd.get(), 0, 10));
  EXPECT_EQ(read(checks, 0, 10), blob.substr(0, 10));
  EXPECT_TRUE(checks.ready(fd.get(), 0, kCheckedPiece));
  EXPECT_FALSE(checks.ready(fd.get(), 0, kCheckedPiece + 1))
      << "nothing beyond what was compared may have been read ahead";
}

TEST_F(PieceChecksTest, ADamagedByteIsNeverGiven) {
  for (const bool compared_before : {false, true}) {
    PieceChecks checks(metainfo);
    if (compared_before) ASSERT_TRUE(checks.check(fd.get(), 1));
    damage(kCheckedPiece + PieceChecks::kUnitBytes + 7);
    EXPECT_EQ(read(checks, 3, 10), blob.substr(3, 10));
    EXPECT_FALSE(checks.damaged());
    std::string into(100, '\0');
    const auto got = checks.read(fd.get(), kCheckedPiece + PieceChecks::kUnitBytes, into);
    ASSERT_FALSE(got);
    EXPECT_EQ(got.error().code, Code::kCorrupt);
    EXPECT_TRUE(checks.damaged());
    EXPECT_FALSE(checks.ready(fd.get(), 3, 10)) << "the file is being mended: everything is compared as it is read";
    EXPECT_EQ(read(checks, 3, 10), blob.substr(3, 10));
    ASSERT_TRUE(file::write_at(fd.get(), blob, 0));
  }
}

TEST_F(PieceChecksTest, ABlobWithoutMetainfoIsComparedByItsDigest) {
  PieceChecks checks(blob.size());
  ASSERT_TRUE(checks.verify(fd.get(), metainfo.digest));
  EXPECT_TRUE(checks.ready(fd.get(), 0, blob.size()));
  damage(blob.size() - 1);
  EXPECT_EQ(read(checks, 0, 10), blob.substr(0, 10));
  std::string into(3, '\0');
  EXPECT_EQ(checks.read(fd.get(), blob.size() - 3, into).error().code, Code::kCorrupt);
  PieceChecks anew(blob.size());
  EXPECT_EQ(anew.verify(fd.get(), metainfo.digest).error().code, Code::kCorrupt);
}

TEST_F(PieceChecksTest, AFileThatEndsEarlyIsDamaged) {
  PieceChecks checks(metainfo);
  ASSERT_EQ(::ftruncate(fd.get(), static_cast<off_t>(kCheckedPiece + 10)), 0);
  EXPECT_EQ(checks.check(fd.get(), 1).error().code, Code::kCorrupt);
  EXPECT_TRUE(checks.check(fd.get(), 0));
}

}  // namespace
}  // namespace kraken::blob
