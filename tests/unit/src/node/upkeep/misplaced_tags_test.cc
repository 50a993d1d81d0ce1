#include "src/node/upkeep/misplaced_tags.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::upkeep {
namespace {

class MisplacedTagsTest : public testing::Test {
 protected:
  void push(const std::string& tag) {
    metadata::state::PutManifest put;
    put.repository = repository_;
    put.manifest = Digest::of(tag);
    put.push = client_.new_push(port_.now());
    put.media_type = "application/vnd.oci.image.manifest.v1+json";
    put.tags = {TagName::parse(tag).value()};
    ASSERT_TRUE(net::block_on(loop_.executor(), client_.propose(put)).value().done());
  }
  bool has_pushed_tags() { return clock_.run(loop_.executor(), misplaced_.are_in(repository_)).value(); }

  net::ManualClock clock_;
  net::Loop loop_;
  const Repository repository_ = Repository::parse("upstream/app").value();
  metadata::test::FakePort port_;
  metadata::Client client_{port_, port_.shards(), port_.blocks};
  backend::Backends backends_;
  MisplacedTags misplaced_{client_, backends_};
};

TEST_F(MisplacedTagsTest, ManyRequestsReadOnePage) {
  for (std::uint32_t i = 0; i <= metadata::state::kPageMax; ++i) push("v" + std::to_string(i));
  const std::uint64_t before = port_.queries();
  EXPECT_TRUE(has_pushed_tags());
  EXPECT_TRUE(has_pushed_tags());
  EXPECT_EQ(port_.queries(), before + 1);
}

TEST_F(MisplacedTagsTest, ANewTagCountsWithinThreeSeconds) {
  EXPECT_FALSE(has_pushed_tags());
  push("v1");
  clock_.advance(std::chrono::seconds(3));
  EXPECT_TRUE(has_pushed_tags());
}

}  // namespace
}  // namespace kraken::upkeep
