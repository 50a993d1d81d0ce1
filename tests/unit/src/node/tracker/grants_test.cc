#include "src/node/tracker/grants.h"

#include <gmock/gmock.h>

#include "http/rules.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/src/node/tracker/fixture.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::tracker::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class GrantsTest : public ::testing::Test {
 protected:
  Announce announce(const std::string& repository, bool wants = true) const {
    Announce made{.digest = digest_, .infohash = metainfo_.known.at(digest_)->infohash, .peer = peer_of(1)};
    if (!repository.empty()) made.ns = Namespace::parse(repository).value();
    made.wants_capability = wants;
    return made;
  }
  Result<std::string> grant(const Announce& announce) {
    http::RequestHead head;
    head.remote_address = "10.9.9.9";
    head.permits = [](http::Verb verb, std::string_view repository) {
      return verb == http::Verb::kPull && repository.starts_with("team-a/");
    };
    return net::block_on(loop_.executor(), grants_.grant(head, announce));
  }

  net::Loop loop_;
  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  const std::shared_ptr<const net::Certificates> node_ = authority_.certify("a");
  FakeMetaInfo metainfo_;
  Digest digest_ = metainfo_.add("a blob");
  bool is_on_ = true;
  std::string member_ = "team-a/app";
  net::Task<std::vector<Repository>> members() { co_return std::vector{Repository::parse(member_).value()}; }
  Grants grants_{metainfo_, node_, [this] { return is_on_; }, [this](Digest) { return members(); }};
};

TEST_F(GrantsTest, WhoMayPullGetsACapabilityForWhereHeComesFrom) {
  const auto text = grant(announce("team-a/app"));
  ASSERT_TRUE(text) << text.error().detail;
  const WallTime now = system_clock().wall();
  const auto capability = p2p::Capabilities(node_).read(*text, now);
  ASSERT_TRUE(capability) << capability.error().detail;
  EXPECT_EQ(capability->repository, "team-a/app");
  EXPECT_EQ(capability->digest, digest_);
  EXPECT_EQ(capability->peer_id, peer_of(1).peer_id);
  EXPECT_THAT(capability->addresses, ElementsAre("10.9.9.9", peer_of(1).ip));
  EXPECT_GT(capability->until, now + std::chrono::minutes(58));
  EXPECT_LE(capability->until, now + p2p::kCapabilityLasts);
  EXPECT_EQ(grant(announce("team-a/app", false)), "") << "he has a good one";
}

TEST_F(GrantsTest, WhoMayNotIsToldTheSameWhetherThereIsSuchABlob) {
  const auto there = grant(announce("team-b/app"));
  ASSERT_FALSE(there);
  EXPECT_EQ(there.error().code, Code::kDenied);
  metainfo_.known.clear();
  digest_ = metainfo_.add("another blob");
  Announce absent = announce("team-b/app");
  metainfo_.known.clear();
  EXPECT_EQ(grant(absent).error().detail, there.error().detail);
}

TEST_F(GrantsTest, WithoutARepositoryOrWithAnothersTorrentNobodyGetsPeers) {
  EXPECT_THAT(grant(announce("")).error().detail, HasSubstr("p2p.access: off"));
  Announce other = announce("team-a/app");
  other.infohash = InfoHash();
  EXPECT_EQ(grant(other).error().code, Code::kNotFound);
  metainfo_.fails = Error{Code::kNotFound, "the repository does not have it"};
  EXPECT_EQ(grant(announce("team-a/other")).error().code, Code::kNotFound);
}

TEST_F(GrantsTest, ASeedNeedsPullPermissionOnARepositoryWithTheBlob) {
  Announce seeder = announce("team-b/app");
  seeder.peer.complete = true;
  EXPECT_FALSE(grant(seeder));
  seeder.ns.reset();
  EXPECT_EQ(grant(seeder), "");
  member_ = "team-b/app";
  EXPECT_FALSE(grant(seeder));
}

TEST_F(GrantsTest, SwitchedOffItRefusesNobodyAndGrantsAllTheSame) {
  is_on_ = false;
  EXPECT_EQ(grant(announce("")), "");
  EXPECT_EQ(grant(announce("team-b/app")), "");
  EXPECT_FALSE(grant(announce("team-a/app")).value().empty());
}

}  // namespace
}  // namespace kraken::tracker::test
