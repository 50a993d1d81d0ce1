#include "storage/blob/store.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <fstream>
#include <thread>

#include "tests/unit/temporary_folder.h"

// In place of libc's: a test says which of the next syncs fails, once, as the kernel reports an error once.
namespace {
std::atomic<int> fails_in{0};  // 1: the next one
int sync_or_fail(long call, auto... arguments) {
  if (fails_in.load() > 0 && --fails_in == 0) return errno = EIO, -1;
  return static_cast<int>(::syscall(call, arguments...));
}
}  // namespace
extern "C" int fdatasync(int fd) { return sync_or_fail(SYS_fdatasync, fd); }
extern "C" int fsync(int fd) { return sync_or_fail(SYS_fsync, fd); }
extern "C" int msync(void* mapped, std::size_t length, int flags) { return sync_or_fail(SYS_msync, mapped, length, flags); }

namespace kraken::blob {
namespace {

class StoreTest : public ::testing::Test {
 protected:
  void SetUp() override { open(); }
  void open(std::uint64_t reserve_bytes = 0) {
    store_.reset();
    Options options{.path = folder_ / "blobs", .uploads_path = folder_ / "uploads", .reserve_bytes = reserve_bytes};
    options.window_bytes = 1u << 20;
    options.windows_max = 2;
    options.flush_bytes = 4u << 20;
    auto opened = Store::open(options);
    ASSERT_TRUE(opened) << opened.error().to_string();
    store_ = *std::move(opened);
  }
  static std::string bytes(std::size_t size) {
    std::string made(size, '\0');
    for (std::size_t i = 0; i < size; ++i) made[i] = static_cast<char>(i % 251);
    return made;
  }
  void put(const std::string& content) {
    auto upload = store_->create_upload("put", 0);
    ASSERT_TRUE(upload);
    ASSERT_TRUE((*upload)->append(content));
    ASSERT_TRUE((*upload)->finish(Digest::of(content)));
    ASSERT_TRUE((*upload)->place());
  }
  void flip(const Digest& digest, std::uint64_t offset) {
    const auto fd = file::open(store_->path_of(digest), O_RDWR);
    ASSERT_TRUE(fd);
    char byte = 0;
    ASSERT_TRUE(file::read_at(fd->get(), {&byte, 1}, offset));
    byte = static_cast<char>(byte ^ 1);
    ASSERT_TRUE(file::write_at(fd->get(), {&byte, 1}, offset));
  }
  std::size_t uploads() const {
    return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator(folder_ / "uploads"), {}));
  }

  const kraken::test::TemporaryFolder temporary_;
  const std::filesystem::path folder_ = temporary_.path();
  std::unique_ptr<Store> store_;
};

TEST_F(StoreTest, AdoptedPiecesCountAsAppendedOnes) {
  constexpr std::size_t kPiece = 256 << 10;
  const std::string content = bytes(9 * kPiece + 40'000);
  const MetaInfo metainfo = make_metainfo(content, kPiece);
  std::vector<Sha256State> states;
  BlobHasher(std::make_shared<Midstates>(), [&](const Sha256State& state) { states.push_back(state); }).update(content);
  for (const std::uint32_t adopted : {3U, 10U}) {
    const auto upload = store_->create_upload(std::to_string(adopted), content.size()).value();
    const std::string_view front = std::string_view(content).substr(0, adopted * kPiece);
    ASSERT_TRUE(file::write_at(upload->fd(), front, 0));
    upload->midstate_log()->put(0, std::span(states).first(front.size() / Midstates::kLaneBytes));
    for (std::uint32_t piece = 0; piece < adopted; ++piece) {
      const auto digest = piece == 9 ? std::optional(metainfo.digest) : std::nullopt;
      ASSERT_TRUE(upload->adopt({{{metainfo.piece_bytes(piece), metainfo.piece_sums[piece]}}, digest}));
    }
    if (front.size() < content.size()) ASSERT_TRUE(upload->append(content.substr(front.size())));
    EXPECT_FALSE(upload->finish(Digest::of("another blob")));
    ASSERT_TRUE(upload->finish(metainfo.digest));
    EXPECT_EQ(upload->piece_sums(kPiece), metainfo.piece_sums);
    EXPECT_EQ(store_->ledger().usage().reserved, 0U);
    ASSERT_TRUE(upload->place());
    const auto hashes = store_->open_midstates(metainfo.digest)->hashes(metainfo, 0, 9).value();
    for (std::size_t piece = 0; piece < hashes.size(); ++piece) EXPECT_EQ(hashes[piece], states[8 * piece + 7]);
    ASSERT_TRUE(store_->remove(metainfo.digest));
  }
}

TEST_F(StoreTest, ASmallIntactBlobIsInMemoryOnceItWasPlacedOrRead) {
  const std::string small = bytes(Store::kSmallBytes);
  const std::string damaged = bytes(5000);
  const std::string large = bytes(Store::kSmallBytes + 1);
  for (const std::string& content : {small, damaged, large}) put(content);
  EXPECT_EQ(store_->recent(Digest::of(small)), small);
  EXPECT_FALSE(store_->recent(Digest::of(large)));
  flip(Digest::of(damaged), 4500);
  open();
  EXPECT_FALSE(store_->recent(Digest::of(small)));
  for (const std::string& content : {small, damaged, large}) store_->note_read(store_->open_blob(Digest::of(content)).value());
  EXPECT_EQ(store_->recent(Digest::of(small)), small);
  EXPECT_FALSE(store_->recent(Digest::of(damaged)));
  EXPECT_FALSE(store_->recent(Digest::of(large)));
}

TEST_F(StoreTest, MidstatesSurviveARestartShowDamageAndGoWithTheirBlob) {
  const std::string large = bytes(4u << 20);
  const MetaInfo metainfo = make_metainfo(large, 1u << 20);
  put(large);
  put(bytes(100'000));
  open();
  EXPECT_FALSE(store_->open_midstates(Digest::of(bytes(100'000))));
  const auto log = store_->open_midstates(metainfo.digest);
  ASSERT_TRUE(log);
  const auto expected = std::make_shared<Midstates>();
  BlobHasher(expected).update(large);
  Midstates loaded;
  log->load(loaded, 0, large.size());
  EXPECT_TRUE(loaded.encode(0, large.size()) == expected->encode(0, large.size()));
  EXPECT_EQ(log->hashes(metainfo, 2, 4).value(), (std::vector{expected->of(6)->front(), last_piece_hash(metainfo.digest)}));

  const auto path = store_->midstates_path(metainfo.digest);
  EXPECT_EQ(std::filesystem::file_size(path), 128U * 36);
  ASSERT_TRUE(file::write_at(file::open(path, O_WRONLY)->get(), "rot", 31 * 36));
  EXPECT_EQ(log->hashes(metainfo, 0, 4).error().code, Code::kCorrupt);
  ASSERT_TRUE(store_->remove(metainfo.digest));
  EXPECT_FALSE(std::filesystem::exists(path));
}

TEST_F(StoreTest, AnUploadBecomesABlobWithItsSums) {
  const std::string content = bytes((5u << 20) + 17);
  const Digest digest = Digest::of(content);
  auto upload = store_->create_upload("a", content.size());
  ASSERT_TRUE(upload);
  for (std::size_t at = 0; at < content.size(); at += 700001) {
    ASSERT_TRUE((*upload)->append(std::string_view(content).substr(at, 700001)));
  }
  ASSERT_TRUE((*upload)->finish(digest));
  EXPECT_EQ((*upload)->piece_sums(4u << 20), make_metainfo(content, 4u << 20).piece_sums);
  EXPECT_FALSE(store_->has(digest));
  ASSERT_TRUE((*upload)->place());
  upload->reset();
  const auto blob = store_->open_blob(digest);
  ASSERT_TRUE(blob);
  EXPECT_EQ(blob->bytes, content.size());
  std::string read(content.size(), '\0');
  ASSERT_TRUE(file::read_at(blob->fd.get(), read, 0));
  EXPECT_EQ(read, content);
  EXPECT_EQ(store_->path_of(digest), folder_ / "blobs" / digest.hex().substr(0, 2) / digest.hex().substr(2, 2) / digest.hex());
  EXPECT_EQ(uploads(), 0U);
  EXPECT_EQ(store_->ledger().usage().reserved, 0U);
}

TEST_F(StoreTest, ABlobTakesNoMoreOfTheDiskThanItsBytes) {
  const std::string content = bytes((2u << 20) + 17);
  put(content);
  struct stat status {};
  ASSERT_EQ(::stat(store_->path_of(Digest::of(content)).c_str(), &status), 0);
  EXPECT_EQ(status.st_size, std::ssize(content));
  EXPECT_LT(status.st_blocks * 512, std::ssize(content) + (256 << 10));
}

TEST_F(StoreTest, ALongUploadIsSyncedOnItsWayAndAFailureOfThatIsNotForgotten) {
  const std::string content = bytes(4u << 20);
  auto upload = store_->create_upload("a", 0);
  ASSERT_TRUE(upload);
  ASSERT_TRUE((*upload)->append(std::string_view(content).substr(0, 3u << 20)));
  fails_in = 1;
  ASSERT_TRUE((*upload)->append(std::string_view(content).substr(3u << 20)));
  for (int waits = 0; fails_in != 0 && waits < 60'000; ++waits) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  ASSERT_EQ(fails_in.exchange(0), 0) << "nothing was synced before `place`";
  ASSERT_TRUE((*upload)->finish(Digest::of(content)));
  const auto failed = (*upload)->place();
  ASSERT_FALSE(failed) << "the kernel tells of a failure once, and the last sync succeeded";
  EXPECT_EQ(failed.error().code, Code::kIo);
  EXPECT_FALSE(store_->has(Digest::of(content)));
  EXPECT_TRUE((*upload)->place());
}

TEST_F(StoreTest, AfterAFailedSyncTheBytesAreWrittenAnew) {
  const std::string content = bytes((2u << 20) + 5);
  const Digest digest = Digest::of(content);
  // The two folders of its name, the file, the folder it is renamed into.
  for (int which = 1; which <= 4; ++which) {
    SCOPED_TRACE(which);
    auto upload = store_->create_upload("a", 0);
    ASSERT_TRUE(upload);
    ASSERT_TRUE((*upload)->append(content));
    ASSERT_TRUE((*upload)->finish(digest));
    struct stat first {};
    ASSERT_EQ(::fstat((*upload)->fd(), &first), 0);
    fails_in = which;
    const auto failed = (*upload)->place();
    ASSERT_FALSE(failed);
    ASSERT_EQ(fails_in, 0);
    EXPECT_EQ(failed.error().code, Code::kIo) << failed.error().to_string();
    EXPECT_FALSE(store_->has(digest));
    ASSERT_TRUE((*upload)->place());
    const auto blob = store_->open_blob(digest);
    ASSERT_TRUE(blob);
    struct stat second {};
    ASSERT_EQ(::fstat(blob->fd.get(), &second), 0);
    if (which > 2) EXPECT_NE(first.st_ino, second.st_ino) << "the file whose sync failed was believed";
    std::string read(content.size(), '\0');
    ASSERT_TRUE(file::read_at(blob->fd.get(), read, 0));
    EXPECT_EQ(read, content);
    upload->reset();
    EXPECT_EQ(uploads(), 0U);
    ASSERT_TRUE(store_->remove(digest));
    open();  // it knows no folder yet
  }
}

TEST_F(StoreTest, AnUploadThatWasSyncedAheadNeedsOneMoreSync) {
  const Digest digest = Digest::of("ahead");
  auto upload = store_->create_upload("a", 0).value();
  ASSERT_TRUE(upload->append("ahead"));
  ASSERT_TRUE(upload->finish(digest));
  fails_in = 1;
  ASSERT_FALSE(upload->sync());
  ASSERT_TRUE(upload->sync());
  ASSERT_TRUE(store_->make_folder_of(digest));
  EXPECT_FALSE(store_->has(digest));
  fails_in = 3;
  ASSERT_TRUE(upload->place());
  EXPECT_EQ(fails_in.exchange(0), 2);
  struct stat failed {};
  struct stat placed {};
  ASSERT_EQ(::fstat(upload->fd(), &failed), 0);
  ASSERT_EQ(::stat(store_->path_of(digest).c_str(), &placed), 0);
  EXPECT_NE(failed.st_ino, placed.st_ino) << "the file whose sync failed was believed";
}

TEST_F(StoreTest, AWrongDigestIsRefusedAndLeavesNothing) {
  auto upload = store_->create_upload("a", 0);
  ASSERT_TRUE(upload);
  ASSERT_TRUE((*upload)->append("hello"));
  const auto refused = (*upload)->finish(Digest::of("hellp"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kDigestMismatch);
  EXPECT_NE(refused.error().detail.find(Digest::of("hello").str()), std::string::npos);
  EXPECT_EQ((*upload)->append("more").error().code, Code::kConflict);
  upload->reset();
  EXPECT_EQ(uploads(), 0U);
  EXPECT_FALSE(store_->has(Digest::of("hello")));
}

TEST_F(StoreTest, TellsTheSha256OfWhatIsNamedByItsSha512) {
  for (const bool expected : {true, false}) {
    for (const std::string& content : {std::string(), bytes((3u << 20) + 1)}) {
      auto upload = store_->create_upload("a", 0);
      ASSERT_TRUE(upload);
      if (expected) (*upload)->expect_sha512();
      ASSERT_TRUE((*upload)->append(content));
      EXPECT_EQ((*upload)->sha256_of(DigestName::sha512_of("other")).error().code, Code::kDigestMismatch);
      EXPECT_EQ((*upload)->sha256_of(DigestName::sha512_of(content)).value(), Digest::of(content)) << expected << " " << content.size();
      EXPECT_EQ((*upload)->append("more").error().code, Code::kConflict);
      ASSERT_TRUE((*upload)->finish(Digest::of(content)));
      ASSERT_TRUE((*upload)->place());
      EXPECT_TRUE(store_->has(Digest::of(content)));
      ASSERT_TRUE(store_->remove(Digest::of(content)));
    }
  }
}

TEST_F(StoreTest, TheEmptyBlobIsABlob) {
  put("");
  EXPECT_EQ(store_->size_of(Digest::of("")).value(), 0U);
  const auto blob = store_->open_blob(Digest::of(""));
  ASSERT_TRUE(blob);
  EXPECT_TRUE(store_->verify(*blob, make_metainfo("", 4u << 20), 0, 0));
}

TEST_F(StoreTest, LeftoverUploadsAreRemovedAtOpenAndTheIdStays) {
  const StoreId id = store_->id();
  EXPECT_TRUE(store_->id_is_new());
  put("kept");
  store_.reset();
  std::ofstream(folder_ / "uploads" / "half-done") << "bytes";
  open();
  EXPECT_EQ(uploads(), 0U);
  EXPECT_EQ(store_->id(), id);
  EXPECT_FALSE(store_->id_is_new());
  EXPECT_TRUE(store_->has(Digest::of("kept")));
}

TEST_F(StoreTest, ASecondProcessIsRefused) {
  const auto second = Store::open({.path = folder_ / "blobs", .uploads_path = folder_ / "uploads"});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, Code::kConflict);
}

TEST_F(StoreTest, NamesThatCouldLeaveTheFolderAreRefused) {
  using std::string_view_literals::operator""sv;
  for (const std::string_view name : {""sv, ".."sv, "."sv, "a/b"sv, "../x"sv, "a\0b"sv}) {
    EXPECT_EQ(store_->create_upload(name, 0).error().code, Code::kInvalidArgument) << name;
  }
}

TEST_F(StoreTest, WhatUploadsStillHaveToWriteCountsAsUsed) {
  const std::uint64_t free = file::disk_space(folder_)->available_bytes;
  ASSERT_GT(free, 64u << 20);
  EXPECT_EQ(store_->create_upload("big", free * 2).error().code, Code::kDiskFull);
  auto most = store_->create_upload("most", free - (free / 4));
  ASSERT_TRUE(most);
  EXPECT_EQ(store_->create_upload("second", free / 2).error().code, Code::kDiskFull);
  EXPECT_EQ(uploads(), 1U);
  most->reset();
  EXPECT_EQ(store_->ledger().usage().reserved, 0U);
  EXPECT_TRUE(store_->create_upload("second", free / 2));
}

TEST_F(StoreTest, UploadsBelowTheReserveAreRefused) {
  open(1ULL << 60);
  EXPECT_EQ(store_->create_upload("y", 0).error().code, Code::kDiskFull);
}

TEST_F(StoreTest, ADamagedPieceIsFoundAndOnlyWhereItIsRead) {
  const std::string content = bytes(3u << 20);
  const MetaInfo metainfo = make_metainfo(content, 1u << 20);
  put(content);
  {
    const auto blob = store_->open_blob(metainfo.digest);
    ASSERT_TRUE(blob);
    EXPECT_TRUE(store_->verify(*blob, metainfo, 0, content.size()));
  }
  flip(metainfo.digest, (2u << 20) + 5);
  const auto blob = store_->open_blob(metainfo.digest);
  ASSERT_TRUE(blob);
  EXPECT_TRUE(store_->verify(*blob, metainfo, 0, 2u << 20));
  const auto found = store_->verify(*blob, metainfo, (2u << 20) - 1, 2);
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, Code::kCorrupt);
  EXPECT_NE(found.error().detail.find("piece 2"), std::string::npos);

  ASSERT_TRUE(store_->set_aside(metainfo.digest));
  EXPECT_FALSE(store_->has(metainfo.digest));
  EXPECT_TRUE(std::filesystem::exists(store_->path_of(metainfo.digest).string() + ".damaged"));
  put(content);
  const auto again = store_->open_blob(metainfo.digest);
  ASSERT_TRUE(again);
  EXPECT_TRUE(store_->verify(*again, metainfo, 0, content.size()));
}

TEST_F(StoreTest, DecayThatChangesNoTimesIsFoundOnceTheBytesWereNotInMemory) {
  const std::string content = bytes(1000);
  put(content);
  // The sum is what is wrong here; to the store it is the same as a byte that decayed behind its back.
  MetaInfo metainfo = make_metainfo(content, 4u << 20);
  metainfo.piece_sums[0] ^= 1;
  const auto blob = store_->open_blob(metainfo.digest);
  ASSERT_TRUE(blob);
  const auto checks = store_->checks(*blob, metainfo);
  ASSERT_TRUE(checks);
  (*checks)->arrived(0, std::vector{crc32(content)});
  EXPECT_TRUE(store_->verify(*blob, metainfo, 0, 1000)) << "what was compared and is still in memory goes out from there";
  ASSERT_EQ(::fsync(blob->fd.get()), 0);
  ASSERT_EQ(::posix_fadvise(blob->fd.get(), 0, 0, POSIX_FADV_DONTNEED), 0);
  EXPECT_EQ(store_->verify(*blob, metainfo, 0, 1000).error().code, Code::kCorrupt);
}

TEST_F(StoreTest, AShortenedFileIsDamage) {
  const std::string content = bytes(1000);
  put(content);
  ASSERT_EQ(::truncate(store_->path_of(Digest::of(content)).c_str(), 999), 0);
  const auto blob = store_->open_blob(Digest::of(content));
  ASSERT_TRUE(blob);
  EXPECT_EQ(store_->verify(*blob, make_metainfo(content, 4u << 20), 0, 10).error().code, Code::kCorrupt);
}

TEST_F(StoreTest, ListsInOrderWithoutWhatIsDamaged) {
  std::vector<Digest> expected;
  for (const std::string content : {"a", "b", "c", "d"}) {
    put(content);
    expected.push_back(Digest::of(content));
  }
  put("bad");
  ASSERT_TRUE(store_->set_aside(Digest::of("bad")));
  std::ranges::sort(expected);
  std::vector<Digest> listed;
  ASSERT_TRUE(store_->list([&](const Digest& digest, std::uint64_t size) {
    EXPECT_EQ(size, 1U);
    listed.push_back(digest);
    return true;
  }));
  EXPECT_EQ(listed, expected);
  ASSERT_TRUE(store_->remove(expected[0]));
  EXPECT_EQ(store_->remove(expected[0]).error().code, Code::kNotFound);
}

TEST(MidstateLogTest, TellsAFailedReadFromAMissingRecord) {
  const auto error_of = [](const char* path) {
    return MidstateLog(file::open(path, O_RDONLY).value()).continue_at(Midstates::kLaneBytes).error().code;
  };
  EXPECT_EQ(error_of("/"), Code::kIo);
  EXPECT_EQ(error_of("/dev/null"), Code::kCorrupt);
}

}  // namespace
}  // namespace kraken::blob
