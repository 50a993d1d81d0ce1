#include "src/base/private_folder.h"

#include <gtest/gtest.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/blob/store.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::blob {
namespace {

unsigned mode_of(const std::filesystem::path& path) {
  return static_cast<unsigned>(std::filesystem::status(path).permissions());
}

TEST(PrivateFolder, AStoreClosesItsDirectoriesAtEveryStartButNotTheirParent) {
  const kraken::test::TemporaryFolder parent;
  const Options options{.path = parent.path() / "blobs", .uploads_path = parent.path() / "uploads", .reserve_bytes = 0};
  ASSERT_TRUE(Store::open(options));
  for (const auto& path : {parent.path(), options.path, options.uploads_path})
    ASSERT_EQ(::chmod(path.c_str(), 0755), 0);
  ASSERT_TRUE(Store::open(options));
  EXPECT_EQ(mode_of(options.path), 0700U);
  EXPECT_EQ(mode_of(options.uploads_path), 0700U);
  EXPECT_EQ(mode_of(parent.path()), 0755U);
}

TEST(PrivateFolder, ASharedDirectoryIsRefusedAndStaysShared) {
  const kraken::test::TemporaryFolder shared;
  ASSERT_EQ(::chmod(shared.path().c_str(), 01777), 0);
  std::filesystem::create_directory(shared.path() / "of-another-program");
  EXPECT_FALSE(file::make_private_folder(shared.path()));
  EXPECT_EQ(mode_of(shared.path()), 01777U);
}

TEST(PrivateFolder, ANewTmpfsIsNotShared) {
  const kraken::test::TemporaryFolder mount;
  ASSERT_EQ(::chmod(mount.path().c_str(), 01777), 0);
  EXPECT_TRUE(file::make_private_folder(mount.path()));
  EXPECT_EQ(mode_of(mount.path()), 0700U);
}

TEST(PrivateFolder, AVolumeOfAnotherOwnerMayBeOpenToItsGroupOnly) {
  constexpr uid_t kNobody = 65534;
  const kraken::test::TemporaryFolder volume;
  if (::chown(volume.path().c_str(), kNobody - 1, ::getegid()) != 0) GTEST_SKIP() << "needs root";
  const auto accepts = [&](mode_t mode) {
    EXPECT_EQ(::chmod(volume.path().c_str(), mode), 0);
    ::setfsuid(kNobody);  // for this thread alone
    const bool is_accepted = file::make_private_folder(volume.path()).has_value();
    ::setfsuid(::geteuid());
    return is_accepted;
  };
  EXPECT_TRUE(accepts(02770));
  EXPECT_FALSE(accepts(02775));
}

}  // namespace
}  // namespace kraken::blob
