#include "src/agent/names/tag_memory.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "src/base/file.h"
#include "tests/unit/src/p2p/test_peers.h"

namespace kraken::agent::testing {
namespace {

using namespace std::chrono_literals;

class TagMemoryTest : public ::testing::Test {
 protected:
  static QualifiedTag tag(int i) { return QualifiedTag::parse("library/app:v" + std::to_string(i)).value(); }
  std::string text() const { return file::read_all(file_, 1 << 20).value(); }
  void append(const std::string& bytes) const { std::ofstream(file_, std::ios::app | std::ios::binary) << bytes; }

  const Digest a_ = Digest::of("a");
  const Digest b_ = Digest::of("b");
  p2p::testing::TemporaryFolder folder_;
  const std::filesystem::path file_ = folder_.path() / "_tags";
};

TEST_F(TagMemoryTest, WhatWasSavedIsThereAfterARestartWithoutACleanStop) {
  {
    TagMemory memory(file_);
    EXPECT_FALSE(memory.find(tag(1)));
    EXPECT_TRUE(memory.confirm(tag(1), a_));
    EXPECT_TRUE(memory.confirm(tag(2), a_));
    memory.save();
    EXPECT_FALSE(memory.confirm(tag(1), a_)) << "nothing new to write";
    EXPECT_TRUE(memory.confirm(tag(1), b_)) << "the tag has moved";
    EXPECT_TRUE(memory.forget(tag(2)));
    EXPECT_FALSE(memory.forget(tag(2)));
    memory.save();
  }
  const TagMemory memory(file_);
  const auto found = memory.find(tag(1));
  ASSERT_TRUE(found);
  EXPECT_EQ(found->digest, b_);
  ASSERT_TRUE(found->age);
  EXPECT_LT(*found->age, 60s);
  EXPECT_FALSE(memory.find(tag(2))) << "what is gone from the cluster stays forgotten";
}

TEST_F(TagMemoryTest, RemembersTheTagsThatWereConfirmedLastAndItsFileStaysSmall) {
  TagMemory memory(file_, 20);
  for (int i = 0; i < 500; ++i) memory.confirm(tag(i), a_);
  EXPECT_LE(memory.size(), 20U);
  EXPECT_TRUE(memory.find(tag(499)));
  EXPECT_FALSE(memory.find(tag(1)));
  memory.close();
  const std::string saved = text();
  EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(saved, '\n')), memory.size());
  // The same few tags, over and over: lines of the past go too.
  for (int i = 0; i < 3000; ++i) {
    memory.confirm(tag(1), i % 2 == 0 ? a_ : b_);
    memory.save();
  }
  EXPECT_LT(text().size(), 200'000U);
  EXPECT_EQ(TagMemory(file_, 20).find(tag(1))->digest, b_);
}

TEST_F(TagMemoryTest, DamagedLinesAreLeftOutAndTheFileIsWrittenAnew) {
  {
    TagMemory memory(file_);
    for (int i = 0; i < 3; ++i) memory.confirm(tag(i), a_);
    memory.save();
  }
  std::string damaged = text();
  damaged[damaged.find("library/app:v1")] = 'L';
  ASSERT_TRUE(file::replace(file_, damaged));
  append("no line at all\n\n");
  append("0badcafe 17660");  // as a power cut leaves it
  TagMemory memory(file_);
  EXPECT_TRUE(memory.find(tag(0)));
  EXPECT_FALSE(memory.find(tag(1)));
  EXPECT_TRUE(memory.find(tag(2)));
  memory.confirm(tag(3), b_);
  memory.save();
  const std::string mended = text();
  EXPECT_EQ(std::ranges::count(mended, '\n'), 3);
  EXPECT_EQ(mended.find("0badcafe"), std::string::npos);
  EXPECT_EQ(TagMemory(file_).find(tag(3))->digest, b_);
}

TEST_F(TagMemoryTest, AFileThatIsNoneStopsNobody) {
  std::filesystem::create_directory(file_);
  TagMemory memory(file_);
  EXPECT_TRUE(memory.confirm(tag(1), a_));
  memory.save();
  EXPECT_EQ(memory.find(tag(1))->digest, a_);
  std::filesystem::remove(file_);
  memory.confirm(tag(2), a_);
  memory.save();
  EXPECT_TRUE(TagMemory(file_).find(tag(1))) << "what could not be written is written with the next change";
}

TEST_F(TagMemoryTest, ATimeInTheFutureIsNotKnown) {
  const std::string rest = "99999999999 " + a_.str() + " library/app:v1";
  append(fmt::format("{:08x} {}\n", crc32(rest), rest));
  TagMemory memory(file_);
  ASSERT_TRUE(memory.find(tag(1)));
  EXPECT_FALSE(memory.find(tag(1))->age);
  memory.close();
  EXPECT_FALSE(TagMemory(file_).find(tag(1))->age) << "nor for the next process";
  memory.confirm(tag(1), a_);
  EXPECT_TRUE(memory.find(tag(1))->age);
}

}  // namespace
}  // namespace kraken::agent::testing
