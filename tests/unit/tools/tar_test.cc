#include "tools/client/tar.h"

#include <archive.h>
#include <archive_entry.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <clocale>
#include <fstream>
#include <random>

#include "src/base/file.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::client {
namespace {

struct TarMember {
  std::string name{}, content{};
  mode_t mode = S_IFREG | 0644;
  std::string symlink{}, hardlink{};
};

TarMember tar_symlink(std::string name, std::string target) {
  return {.name = std::move(name), .mode = S_IFLNK | 0777, .symlink = std::move(target)};
}

/// Returns an archive in the pax format. Its names are marked as UTF-8, as those of `docker save` are.
std::string tar_of(const std::vector<TarMember>& members, int filter = ARCHIVE_FILTER_NONE) {
  const locale_t utf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = ::uselocale(utf8);
  std::string bytes(1 << 20, '\0');
  std::size_t size = 0;
  archive* const writer = archive_write_new();
  archive_write_set_format_pax_restricted(writer);
  archive_write_add_filter(writer, filter);
  archive_write_set_bytes_in_last_block(writer, 1);
  archive_write_open_memory(writer, bytes.data(), bytes.size(), &size);
  for (const TarMember& member : members) {
    archive_entry* const entry = archive_entry_new();
    archive_entry_copy_pathname(entry, member.name.c_str());
    archive_entry_set_mode(entry, member.mode);
    archive_entry_set_size(entry, std::ssize(member.content));
    if (!member.symlink.empty()) archive_entry_copy_symlink(entry, member.symlink.c_str());
    if (!member.hardlink.empty()) archive_entry_copy_hardlink(entry, member.hardlink.c_str());
    EXPECT_EQ(archive_write_header(writer, entry), ARCHIVE_OK) << member.name;
    archive_write_data(writer, member.content.data(), member.content.size());
    archive_entry_free(entry);
  }
  archive_write_free(writer);
  ::uselocale(before);
  ::freelocale(utf8);
  return bytes.substr(0, size);
}

/// A compressor stores these bytes as they are, so only its checksum can tell that one of them has changed.
std::string incompressible_content() {
  std::mt19937 random(1);
  std::string bytes(100'000, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

class TarTest : public ::testing::Test {
 protected:
  TarTest() {
    std::filesystem::create_directory(outside_);
    std::ofstream(outside_ / "file") << "untouched";
  }

  /// Returns the cause of the failure, or "" after a success.
  std::string unpack(const std::string& bytes) {
    std::filesystem::remove_all(out_);
    std::filesystem::create_directory(out_);
    std::ofstream(tar_) << bytes;
    const auto unpacked = unpack_tar(tar_, out_);
    return unpacked ? "" : unpacked.error().detail;
  }

  std::string content(const std::filesystem::path& name) const {
    return file::read_all(out_ / name, 1 << 20).value_or("(missing)");
  }

  test::TemporaryFolder temp_;
  const std::filesystem::path tar_ = temp_.path() / "in.tar", out_ = temp_.path() / "out",
                              outside_ = temp_.path() / "outside";
};

TEST_F(TarTest, ReadsEveryCompression) {
  const std::string layer = incompressible_content();
  for (const int filter : {ARCHIVE_FILTER_NONE, ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_ZSTD, ARCHIVE_FILTER_XZ,
                           ARCHIVE_FILTER_BZIP2, ARCHIVE_FILTER_LZIP, ARCHIVE_FILTER_LZMA, ARCHIVE_FILTER_COMPRESS}) {
    EXPECT_EQ(unpack(tar_of({{"blobs/layer", layer}}, filter)), "") << filter;
    EXPECT_TRUE(content("blobs/layer") == layer) << filter;
  }
}

TEST_F(TarTest, IgnoresWhatFollowsTheEndMarker) {
  for (const std::string& rest : {std::string(100, '\0'), std::string("signature\n"), incompressible_content()}) {
    EXPECT_EQ(unpack(tar_of({{"first", "1"}}) + rest), "");
    EXPECT_EQ(content("first"), "1");
  }
}

TEST_F(TarTest, AFileMayBeListedTwice) {
  EXPECT_EQ(unpack(tar_of({{"first", "1"}, {.name = "./first", .hardlink = "first"}})), "");
  EXPECT_EQ(content("first"), "1");
}

TEST_F(TarTest, RefusesATruncatedArchive) {
  for (const int filter : {ARCHIVE_FILTER_NONE, ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_ZSTD, ARCHIVE_FILTER_XZ,
                           ARCHIVE_FILTER_BZIP2, ARCHIVE_FILTER_LZIP, ARCHIVE_FILTER_LZMA}) {
    const std::string whole = tar_of({{"first", "1"}, {"layer", incompressible_content()}}, filter);
    // In the plain archive, 1024 is the boundary between the two members.
    const std::size_t last = whole.size() - (filter == ARCHIVE_FILTER_NONE ? 1024 : 1);  // the marker or the checksum
    for (const std::size_t size : {0UZ, 100UZ, 1024UZ, 1100UZ, whole.size() / 2, last})
      EXPECT_NE(unpack(whole.substr(0, size)), "") << "filter " << filter << ", size " << size;
  }
}

TEST_F(TarTest, RefusesCompressedDataThatFailsItsChecksum) {
  for (const int filter : {ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_XZ, ARCHIVE_FILTER_BZIP2, ARCHIVE_FILTER_LZIP}) {
    std::string bytes = tar_of({{"layer", incompressible_content()}}, filter);
    bytes[bytes.size() / 2] ^= 1;
    EXPECT_NE(unpack(bytes), "") << filter;
  }
}

TEST_F(TarTest, RefusesACorruptHeader) {
  std::string bytes = tar_of({{"first", "1"}, {"second", "2"}});
  bytes[1024] ^= 1;
  EXPECT_THAT(unpack(bytes), ::testing::HasSubstr("Damaged"));
}

TEST_F(TarTest, KeepsTheBytesOfNamesInTheCLocale) {
  ASSERT_STREQ(std::setlocale(LC_CTYPE, nullptr), "C");
  const std::string name = "模型/cafe\u0301";  // Normalization would merge the last two characters.
  ASSERT_EQ(unpack(tar_of({{name, "1"}, tar_symlink("ö", name), {.name = "ü", .hardlink = name}})), "");
  for (const std::string& one : {name, std::string("ö"), std::string("ü")}) EXPECT_EQ(content(one), "1") << one;
}

TEST_F(TarTest, TakesAbsoluteNamesFromTheDirectoryAndIgnoresPermissions) {
  ASSERT_EQ(
      unpack(tar_of(
          {{"./", "", S_IFDIR}, {"closed/", "", S_IFDIR}, {"closed/file", "1", S_IFREG}, {outside_ / "file", "2"}})),
      "");
  EXPECT_EQ(std::filesystem::status(out_ / "closed").permissions(), std::filesystem::perms(0700));
  EXPECT_EQ(std::filesystem::status(out_ / "closed/file").permissions(), std::filesystem::perms(0600));
  EXPECT_EQ(content(outside_.relative_path() / "file"), "2");
  EXPECT_EQ(content(outside_ / "file"), "untouched");
}

TEST_F(TarTest, NeverWritesOutsideTheDirectory) {
  const std::vector<std::vector<TarMember>> refused = {
      {{"../outside/file", "changed"}},
      {{"a/../../outside/file", "changed"}},
      {tar_symlink("link", outside_), {"link/file", "changed"}},
      {tar_symlink("link", "../outside"), {"link/new/file", "changed"}},
      {tar_symlink(".", outside_)},
      {tar_symlink("/./", outside_)},
      {{.name = "link", .hardlink = "../outside/file"}},
      {{.name = "link", .hardlink = outside_ / "file"}},
      {tar_symlink("link", outside_), {.name = "hard", .hardlink = "link/file"}},
  };
  const auto permissions = std::filesystem::status(outside_).permissions();
  for (const auto& members : refused) EXPECT_NE(unpack(tar_of(members)), "") << members.back().name;
  EXPECT_EQ(unpack(tar_of({{"link/", "", S_IFDIR}, tar_symlink("link", outside_)})), "");
  EXPECT_EQ(unpack(tar_of({tar_symlink("link", outside_), {"link/", "", S_IFDIR}})), "");
  EXPECT_EQ(std::filesystem::status(outside_).permissions(), permissions);
  EXPECT_EQ(unpack(tar_of({tar_symlink("link", outside_ / "file"), {"link", "replaces the link"}})), "");
  EXPECT_EQ(content(outside_ / "file"), "untouched");
  EXPECT_FALSE(std::filesystem::exists(outside_ / "new"));
}

TEST_F(TarTest, AHardLinkWithDataChangesNothingBehindASymbolicLink) {
  // libarchive writes no such member, so this one begins as a file. The name that is not ASCII makes it a pax member.
  std::string bytes = tar_of({tar_symlink("link", outside_ / "file"), {"hard-ö", "changed"}});
  const std::size_t header = bytes.find("changed") - 512;
  bytes.replace(header + 148, 13, "        1link");  // These are a blank checksum, the type and the original's name.
  unsigned checksum = 0;
  for (const char byte : bytes.substr(header, 512)) checksum += static_cast<unsigned char>(byte);
  bytes.replace(header + 148, 7, fmt::format("{:07o}", checksum));
  std::filesystem::permissions(outside_ / "file", std::filesystem::perms(0755));

  ASSERT_EQ(unpack(bytes), "");
  EXPECT_EQ(std::filesystem::status(outside_ / "file").permissions(), std::filesystem::perms(0755));
  EXPECT_EQ(content(outside_ / "file"), "untouched");
}

TEST_F(TarTest, TheDirectoryMayBeReachedThroughALink) {
  std::ofstream(tar_) << tar_of({{"new", "1"}});
  std::filesystem::create_directory_symlink(outside_, out_);
  ASSERT_TRUE(unpack_tar(tar_, out_));
  EXPECT_EQ(content("new"), "1");
}

TEST_F(TarTest, PacksLongAndForeignNames) {
  const std::map<std::string, std::string> files = {
      {"a/empty", ""}, {"a/" + std::string(200, 'n'), "long"}, {"a/模型", "foreign"}};
  ASSERT_EQ(unpack(pack_tar(files).value()), "");
  for (const auto& [name, expected] : files) EXPECT_EQ(content(name), expected);
}

}  // namespace
}  // namespace kraken::client
