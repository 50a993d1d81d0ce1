#include "src/agent/cache/storage.h"

#include <gtest/gtest.h>

#include <fcntl.h>
#include <sys/stat.h>

#include "tests/unit/src/p2p/test_peers.h"

namespace kraken::agent {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;
using p2p::testing::random_blob;
using p2p::testing::TemporaryFolder;

constexpr std::uint64_t kPiece = 4096;

class StorageTest : public ::testing::Test {
 protected:
  void open(Duration ttl = 24h, std::uint64_t size_max = 0) {
    auto opened = Storage::open({folder.path() / "download", folder.path() / "cache", {}, ttl, 24h, size_max}, pool);
    ASSERT_TRUE(opened) << opened.error().to_string();
    storage = *std::move(opened);
  }
  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loop.executor(), std::move(task));
  }
  fs::path part_folder() const { return where("download"); }
  fs::path cache_folder() const { return where("cache"); }
  fs::path where(const char* top) const {
    const std::string hex = metainfo.digest.hex();
    return folder.path() / top / hex.substr(0, 2) / hex.substr(2, 2) / hex;
  }
  void write_piece(p2p::Torrent& torrent, std::uint32_t piece) {
    const std::string_view bytes = std::string_view(blob).substr(metainfo.piece_offset(piece), metainfo.piece_bytes(piece));
    ASSERT_TRUE(file::write_at(torrent.fd(), bytes, metainfo.piece_offset(piece)));
    ASSERT_TRUE(torrent.mark(piece, 1));
    const std::uint32_t sum = crc32(bytes);
    torrent.checks()->arrived(piece, std::span(&sum, 1));
  }
  void download_all() {
    auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
    ASSERT_TRUE(torrent);
    for (std::uint32_t piece = 0; piece < metainfo.piece_count(); ++piece) write_piece(**torrent, piece);
    ASSERT_TRUE((*torrent)->finish());
  }
  static void flip(const fs::path& path, std::uint64_t offset) {
    auto fd = file::open(path, O_RDWR);
    ASSERT_TRUE(fd);
    std::string byte(1, '\0');
    ASSERT_TRUE(file::read_at(fd->get(), byte, offset));
    byte[0] = static_cast<char>(byte[0] ^ 1);
    ASSERT_TRUE(file::write_at(fd->get(), byte, offset));
  }

  /// The clock of a file's times ticks in milliseconds.
  static void flip_and_change_times(const fs::path& path, std::uint64_t offset) {
    const auto changed_at = [&] {
      struct stat status{};
      ::stat(path.c_str(), &status);
      return std::pair(status.st_ctim.tv_sec, status.st_ctim.tv_nsec);
    };
    const auto before = changed_at();
    flip(path, offset);
    ASSERT_TRUE(p2p::testing::eventually([&] { return ::chmod(path.c_str(), 0644) == 0 && changed_at() != before; }));
  }

  TemporaryFolder folder;
  net::Loop loop{"test"};
  net::FilePool pool{1, 64};
  std::string blob = random_blob(5 * kPiece + 100, 8);
  MetaInfo metainfo = make_metainfo(blob, kPiece);
  std::unique_ptr<Storage> storage;
};

TEST_F(StorageTest, AKilledDownloadGoesOnFromThePiecesItHasAndDamagedOnesAreFetchedAgain) {
  open();
  {
    auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
    ASSERT_TRUE(torrent);
    for (const std::uint32_t piece : {0U, 2U, 5U}) write_piece(**torrent, piece);
  }
  storage.reset();  // no close(): killed
  flip(part_folder() / "data", 2 * kPiece + 7);
  open();
  auto torrent = run(storage->find(metainfo.digest, "ns"));
  ASSERT_TRUE(torrent) << torrent.error().to_string();
  const Bitfield have = (*torrent)->have();
  EXPECT_TRUE(have.test(0));
  EXPECT_FALSE(have.test(2));
  EXPECT_TRUE(have.test(5));
  EXPECT_EQ(have.count(), 2U);
  EXPECT_EQ((*torrent)->metainfo(), metainfo);
  EXPECT_FALSE((*torrent)->finished());
}

TEST_F(StorageTest, AfterACleanStopPiecesAreTakenAsMarked) {
  open();
  {
    auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
    ASSERT_TRUE(torrent);
    for (const std::uint32_t piece : {1U, 3U}) write_piece(**torrent, piece);
  }
  storage->close();
  open();
  EXPECT_FALSE(fs::exists(folder.path() / "cache" / "_clean"));
  auto torrent = run(storage->find(metainfo.digest, "ns"));
  ASSERT_TRUE(torrent);
  EXPECT_EQ((*torrent)->have().count(), 2U);
}

TEST_F(StorageTest, ARemovedBlobLeavesNoEmptyParentAndSparesItsNeighbour) {
  open();
  for (const bool has_neighbour : {false, true}) {
    download_all();
    EXPECT_FALSE(fs::exists(part_folder().parent_path()));
    if (has_neighbour) fs::create_directory(cache_folder().parent_path() / "neighbour");
    ASSERT_TRUE(run(storage->remove(metainfo.digest)));
    EXPECT_FALSE(fs::exists(cache_folder()));
    EXPECT_EQ(fs::exists(cache_folder().parent_path()), has_neighbour);
  }
}

TEST_F(StorageTest, AFinishedBlobIsMovedToTheCacheInStocksLayout) {
  open();
  download_all();
  EXPECT_FALSE(fs::exists(part_folder()));
  EXPECT_TRUE(fs::exists(cache_folder() / "data"));
  EXPECT_EQ(file::read_all(cache_folder() / "_torrentmeta", 1 << 20).value(), metainfo.json());
  auto cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached && *cached);
  EXPECT_EQ((*cached)->bytes, blob.size());
  auto torrent = run(storage->find(metainfo.digest, "ns"));
  ASSERT_TRUE(torrent);
  EXPECT_TRUE((*torrent)->finished());
  EXPECT_TRUE((*torrent)->have().all());
  EXPECT_EQ(storage->complete(), std::vector{metainfo.digest});
}

TEST_F(StorageTest, ARightToTheBlobStaysWithItAcrossRestartsAndDamage) {
  open();
  ASSERT_TRUE(run(storage->create({metainfo}, p2p::Medium::kAny)).value()->keep_capability("granted"));
  open();
  auto part = run(storage->find(metainfo.digest, ""));
  ASSERT_TRUE(part);
  EXPECT_EQ((*part)->capability(), "granted");
  for (std::uint32_t piece = 0; piece < metainfo.piece_count(); ++piece) write_piece(**part, piece);
  ASSERT_TRUE((*part)->finish());
  ASSERT_TRUE((*part)->keep_capability("again"));
  EXPECT_EQ(file::read_all(cache_folder() / "_capability", 100).value(), "again");
  part = fail(Code::kClosed, "closed");
  flip(cache_folder() / "data", 5);
  open();
  EXPECT_FALSE(run(storage->open_cached(metainfo.digest)).value());
  EXPECT_EQ(run(storage->create({metainfo}, p2p::Medium::kAny)).value()->capability(), "again");
  ASSERT_TRUE(run(storage->remove(metainfo.digest)));
  EXPECT_FALSE(fs::exists(part_folder()));
}

TEST_F(StorageTest, AWholeBlobIsVerifiedAfterAnUncleanStopAndForgottenIfItIsDamaged) {
  open();
  download_all();
  storage.reset();
  open();
  EXPECT_TRUE(storage->complete().empty());  // nothing unverified is announced
  auto cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached && *cached);
  EXPECT_EQ(storage->complete().size(), 1U);
  storage.reset();
  flip(cache_folder() / "data", 3);
  open();
  cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached);
  EXPECT_FALSE(*cached);
  EXPECT_FALSE(fs::exists(cache_folder()));
}

TEST_F(StorageTest, WhatWasNotVerifiedSinceAnUncleanStopStaysSuspectAcrossACleanOne) {
  open();
  download_all();
  storage.reset();
  open();
  storage->close();
  flip(cache_folder() / "data", 3);
  open();
  auto cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached);
  EXPECT_FALSE(*cached);
}

TEST_F(StorageTest, OnlyAMarkOfThisBootMakesAStopClean) {
  open();
  download_all();
  storage->close();
  const fs::path mark = folder.path() / "cache" / "_clean";
  const std::string boot = file::read_all("/proc/sys/kernel/random/boot_id", 100).value();
  ASSERT_EQ(boot.size(), 37U);
  EXPECT_EQ(file::read_all(mark, 1000).value(), boot);
  open();
  EXPECT_EQ(storage->complete().size(), 1U);
  // A mark of another boot, and one without a boot's id: whole, but to be verified.
  for (const char* other : {"0e6d6a4c-5b1e-4f5e-9d3c-0f5d2b1c7a11\n", "\n"}) {
    storage.reset();
    ASSERT_TRUE(file::replace(mark, other));
    open();
    EXPECT_TRUE(storage->complete().empty());
    const auto cached = run(storage->open_cached(metainfo.digest));
    ASSERT_TRUE(cached && *cached);
    EXPECT_EQ(storage->complete().size(), 1U);
  }
}

TEST_F(StorageTest, ASmallBlobWithoutMetainfoIsServedButNotShared) {
  open();
  const Digest digest = Digest::of("small");
  ASSERT_TRUE(run(storage->put(digest, "small", nullptr)));
  auto cached = run(storage->open_cached(digest));
  ASSERT_TRUE(cached && *cached);
  auto torrent = run(storage->find(digest, "ns"));
  ASSERT_FALSE(torrent);
  EXPECT_EQ(torrent.error().code, Code::kNotFound);
  EXPECT_TRUE(storage->complete().empty());
  EXPECT_EQ(storage->cached_bytes(digest), 5U);
}

TEST_F(StorageTest, RemovingLeavesNothingAndRemovingNothingIsNoError) {
  open();
  download_all();
  ASSERT_TRUE(run(storage->remove(metainfo.digest)));
  EXPECT_FALSE(fs::exists(cache_folder()));
  EXPECT_FALSE(storage->cached_bytes(metainfo.digest));
  EXPECT_TRUE(run(storage->remove(metainfo.digest)));
}

TEST_F(StorageTest, BlobsNotUsedForTheirTimeAreCleaned) {
  open(1ns);
  download_all();
  auto gone = run(storage->clean());
  ASSERT_TRUE(gone);
  EXPECT_EQ(*gone, std::vector{metainfo.digest});
  EXPECT_FALSE(fs::exists(cache_folder()));
}

TEST_F(StorageTest, AWallClockThatJumpedCleansNothing) {
  open(1h);
  download_all();
  for (const time_t at : {time_t{1000}, time_t{4'000'000'000}}) {  // used long ago, or in the future, if the clock is to be believed
    const timespec times[2] = {{at, 0}, {at, 0}};
    ASSERT_EQ(::utimensat(AT_FDCWD, (cache_folder() / "data").c_str(), times, 0), 0);
    storage->close();
    open(1h);
    const auto gone = run(storage->clean());
    ASSERT_TRUE(gone);
    EXPECT_TRUE(gone->empty());
    EXPECT_TRUE(run(storage->open_cached(metainfo.digest)).value());
  }
}

TEST_F(StorageTest, AFullDiskDoesNotCacheWhatDoesNotFitBesideItsReserve) {
  auto opened = Storage::open({folder.path() / "download", folder.path() / "cache", {.bytes = UINT64_MAX / 4}, 24h, 24h}, pool);
  ASSERT_TRUE(opened);
  storage = *std::move(opened);
  auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
  EXPECT_GT(torrent.value()->window(), 0U);
  EXPECT_FALSE(storage->has_part(metainfo.digest));
}

TEST_F(StorageTest, OfADamagedBlobOnlyTheWrongPieceIsMissing) {
  open();
  download_all();
  auto cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached && *cached);
  blob::PieceChecks& checks = *(*cached)->checks;
  EXPECT_TRUE(checks.ready((*cached)->fd->get(), 0, blob.size())) << "what was just received is known to be right";
  flip_and_change_times(cache_folder() / "data", 2 * kPiece + 7);
  // Somebody wrote to the file: nothing counts as compared any more, though it is in memory.
  cached = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(cached && *cached);
  std::string into(100, '\0');
  ASSERT_TRUE(run(storage->read((*cached)->fd->get(), *(*cached)->checks, 0, into)));
  EXPECT_EQ(into, blob.substr(0, 100));
  const auto damaged = run(storage->read((*cached)->fd->get(), *(*cached)->checks, 2 * kPiece, into));
  ASSERT_FALSE(damaged);
  EXPECT_EQ(damaged.error().code, Code::kCorrupt);
  EXPECT_TRUE(storage->complete().empty());

  const auto gone = run(storage->open_cached(metainfo.digest));
  ASSERT_TRUE(gone);
  EXPECT_FALSE(*gone);
  EXPECT_EQ(run(storage->find(metainfo.digest, "ns")).error().code, Code::kNotFound);
  auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
  ASSERT_TRUE(torrent);
  const Bitfield have = (*torrent)->have();
  EXPECT_EQ(have.count(), metainfo.piece_count() - 1);
  EXPECT_FALSE(have.test(2));
  write_piece(**torrent, 2);
  ASSERT_TRUE((*torrent)->finish());
  // Who had it open reads right bytes to the end.
  ASSERT_TRUE(run(storage->read((*cached)->fd->get(), *(*cached)->checks, 2 * kPiece, into)));
  EXPECT_EQ(into, blob.substr(2 * kPiece, 100));
  cached = run(storage->open_cached(metainfo.digest));
  EXPECT_TRUE(cached && *cached);
}

/// Room is tried with size_max: free disk space belongs to everybody on this machine.
class RoomTest : public StorageTest {
 protected:
  Digest put(char name) {
    const std::string content(100, name);
    const Digest digest = Digest::of(content);
    last = run(storage->put(digest, content, nullptr));
    return digest;
  }
  bool has(const Digest& digest) const { return storage->cached_bytes(digest).has_value(); }
  Result<> last;
};

TEST_F(RoomTest, TheLeastRecentlyUsedMakesRoomAndNobodyElse) {
  open(24h, 300);
  const Digest a = put('a');
  const Digest b = put('b');
  const Digest c = put('c');
  ASSERT_TRUE(has(a) && has(b) && has(c));
  ASSERT_TRUE(run(storage->open_cached(a)).value());
  const Digest d = put('d');
  EXPECT_TRUE(last);
  EXPECT_TRUE(has(a) && has(c) && has(d));
  EXPECT_FALSE(has(b));
}

TEST_F(RoomTest, WhatIsBeingReadStaysAndWhatWasRemovedCountsUntilItIsClosed) {
  open(24h, 200);
  const Digest a = put('a');
  const Digest b = put('b');
  auto reading_a = run(storage->open_cached(a)).value();
  const Digest c = put('c');
  EXPECT_TRUE(last);
  EXPECT_TRUE(has(a) && has(c));
  EXPECT_FALSE(has(b));
  ASSERT_TRUE(run(storage->remove(a)));
  auto reading_c = run(storage->open_cached(c)).value();
  put('d');
  EXPECT_EQ(last.error().code, Code::kDiskFull);
  EXPECT_TRUE(has(c));
  reading_a.reset();
  put('d');
  EXPECT_TRUE(last) << last.error().to_string();
}

TEST_F(RoomTest, ForABlobThatNeverFitsNothingGoes) {
  open(24h, 300);
  const Digest a = put('a');
  ASSERT_GT(metainfo.length, 300U);
  const auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
  EXPECT_GT(torrent.value()->window(), 0U);
  EXPECT_TRUE(has(a));
}

TEST_F(RoomTest, ADownloadCountsWholeFromItsBeginningAndAnAbandonedOneMakesRoom) {
  open(24h, metainfo.length + 50);
  auto torrent = run(storage->create({metainfo}, p2p::Medium::kAny));
  ASSERT_TRUE(torrent);
  put('a');
  EXPECT_EQ(last.error().code, Code::kDiskFull);
  torrent->reset();
  const Digest a = put('a');
  EXPECT_TRUE(last && has(a));
  EXPECT_FALSE(storage->has_part(metainfo.digest));
}

TEST_F(RoomTest, ACacheThatIsTooLargeForItsNewLimitShrinksToIt) {
  open();
  const Digest a = put('a');
  const Digest b = put('b');
  storage->close();
  const timespec long_ago[2] = {{1000, 0}, {1000, 0}};
  const std::string hex = a.hex();
  ASSERT_EQ(::utimensat(AT_FDCWD, (folder.path() / "cache" / hex.substr(0, 2) / hex.substr(2, 2) / hex / "data").c_str(), long_ago, 0), 0);
  open(24h, 150);
  ASSERT_TRUE(run(storage->clean()));
  EXPECT_FALSE(has(a));
  EXPECT_TRUE(has(b));
}

TEST_F(StorageTest, APartWhoseMetainfoIsDamagedIsDropped) {
  open();
  ASSERT_TRUE(run(storage->create({metainfo}, p2p::Medium::kAny)));
  ASSERT_TRUE(file::replace(part_folder() / "_torrentmeta", "{"));
  auto torrent = run(storage->find(metainfo.digest, "ns"));
  ASSERT_FALSE(torrent);
  EXPECT_EQ(torrent.error().code, Code::kNotFound);
  EXPECT_FALSE(fs::exists(part_folder()));
}

}  // namespace
}  // namespace kraken::agent
