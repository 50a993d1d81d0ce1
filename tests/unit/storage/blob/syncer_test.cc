#include "storage/blob/syncer.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <future>

#include "tests/unit/temporary_folder.h"

namespace {

/// A disk that stands still while a test says so, and notes where each window began.
class HeldDisk {
 public:
  void hold() {
    const std::scoped_lock lock(mutex_);
    is_held_ = true;
    offsets_.clear();
  }
  void release() {
    const std::scoped_lock lock(mutex_);
    is_held_ = false;
    changed_.notify_all();
  }
  void write(std::uint64_t offset) {
    std::unique_lock lock(mutex_);
    offsets_.push_back(offset);
    changed_.notify_all();
    changed_.wait_for(lock, std::chrono::minutes(1), [&] { return !is_held_; });
  }
  /// Once there are at least so many.
  std::vector<std::uint64_t> offsets(std::size_t least = 0) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::minutes(1), [&] { return offsets_.size() >= least; });
    return offsets_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_held_ = false;
  std::vector<std::uint64_t> offsets_;
};

HeldDisk disk;

}  // namespace

// In place of libc's.
extern "C" int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags) {
  disk.write(static_cast<std::uint64_t>(offset));
  return static_cast<int>(::syscall(SYS_sync_file_range, fd, offset, count, flags));
}

namespace kraken::blob {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

class SyncerTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kWindowBytes = 4096;

  void SetUp() override { disk.hold(); }
  void TearDown() override { disk.release(); }

  std::shared_ptr<Writeback> new_file(const char* name) {
    return std::make_shared<Writeback>(file::open(temporary_.path() / name, O_RDWR | O_CREAT).value());
  }
  /// Windows of one byte, so that an offset names its window.
  void add(const std::shared_ptr<Writeback>& upload, std::initializer_list<std::uint64_t> offsets) {
    for (const std::uint64_t offset : offsets) ASSERT_TRUE(syncer_.add(upload, {.offset = offset, .length = 1}));
  }
  /// All of `content_` has come, and each of the store's three threads is held in a window of it.
  std::unique_ptr<Upload> upload_ahead_of_the_disk() {
    auto upload = store_->create_upload("ahead", 0).value();
    for (std::size_t at = 0; at < content_.size(); at += kWindowBytes)
      EXPECT_TRUE(upload->append(content_.substr(at, kWindowBytes)));
    EXPECT_THAT(disk.offsets(3), UnorderedElementsAre(0, kWindowBytes, 2 * kWindowBytes));
    return upload;
  }

  const kraken::test::TemporaryFolder temporary_;
  const Options options_{.path = temporary_.path() / "blobs",
                         .uploads_path = temporary_.path() / "uploads",
                         .window_bytes = kWindowBytes,
                         .windows_max = 2,
                         .shared_windows_max = 5};
  const std::string content_ = std::string(5 * kWindowBytes, 'x');
  Syncer syncer_{1, options_};
  std::unique_ptr<Store> store_ = Store::open(options_).value();
};

TEST_F(SyncerTest, AnUploadIsAheadOfTheDiskByTheSharedWindowsAtMost) {
  const auto upload = new_file("long");
  add(upload, {0, 1, 2, 3, 4});
  auto sixth = std::async(std::launch::async, [&] { add(upload, {5}); });
  EXPECT_EQ(sixth.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout);
  disk.release();
  sixth.get();
  ASSERT_TRUE(syncer_.wait(*upload));
  EXPECT_THAT(disk.offsets(), ElementsAre(0, 1, 2, 3, 4, 5));
}

TEST_F(SyncerTest, AShortUploadHasWindowsOfItsOwnAndTakesTurnsWithALongOne) {
  const auto long_one = new_file("long");
  const auto short_one = new_file("short");
  add(long_one, {0, 1, 2, 3, 4});
  ASSERT_THAT(disk.offsets(1), ElementsAre(0));
  add(short_one, {100, 101});
  disk.release();
  ASSERT_TRUE(syncer_.wait(*long_one));
  EXPECT_THAT(disk.offsets(), ElementsAre(0, 1, 100, 2, 101, 3, 4));
}

TEST_F(SyncerTest, WithdrawnWindowsMakeRoomForOthers) {
  const auto withdrawn = new_file("withdrawn");
  const auto next = new_file("next");
  add(withdrawn, {0, 1, 2, 3, 4});
  ASSERT_THAT(disk.offsets(1), ElementsAre(0));
  syncer_.withdraw(withdrawn);
  add(next, {100, 101, 102, 103});
  EXPECT_THAT(disk.offsets(), ElementsAre(0));
  disk.release();
  ASSERT_TRUE(syncer_.wait(*next));
  EXPECT_THAT(disk.offsets(), ElementsAre(0, 100, 101, 102, 103));
}

TEST_F(SyncerTest, WhatIsPassedOnIsWrittenNoFurtherButCanBePlaced) {
  const auto upload = upload_ahead_of_the_disk();
  upload->expect_to_pass_on();
  disk.release();
  ASSERT_TRUE(upload->finish(Digest::of(content_)));
  ASSERT_TRUE(upload->place());
  EXPECT_EQ(disk.offsets().size(), 3U);
  EXPECT_EQ(store_->size_of(Digest::of(content_)).value(), content_.size());
}

TEST_F(SyncerTest, WhatIsGivenUpIsWrittenNoFurther) {
  upload_ahead_of_the_disk().reset();
  disk.release();
  store_.reset();  // waits for all windows that are left
  EXPECT_EQ(disk.offsets().size(), 3U);
}

}  // namespace
}  // namespace kraken::blob
