#include "src/agent/access/cluster_terms.h"

#include <gtest/gtest.h>

#include "src/net/certificates.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::agent {
namespace {

api::HeartbeatReply reply_of(std::string_view text) { return parse_message<api::HeartbeatReply>(text).value(); }

class ClusterTermsTest : public ::testing::Test {
 protected:
  using Mode = p2p::Encryption::Mode;

  ClusterTerms restarted() { return {folder_.path() / "_terms", access_, names_}; }

  const kraken::test::TemporaryFolder folder_;
  const std::shared_ptr<const net::Certificates> certificates_ = net::Certificates::open({}, "agent").value();
  http::OwnNames names_{*certificates_};
  PeerAccess access_{folder_.path() / "_access", std::chrono::hours(1), true};
};

TEST_F(ClusterTermsTest, BeforeAnyNodeHasSpokenTheClusterIsClosedAndEncrypted) {
  EXPECT_FALSE(restarted().is_known());
  EXPECT_FALSE(restarted().is_open());
  EXPECT_EQ(restarted().encryption("auto"), Mode::kRequired);
  ASSERT_TRUE(restarted().note_failure(Code::kDenied));
  EXPECT_EQ(restarted().encryption("auto"), Mode::kRequired);
  ASSERT_TRUE(access_.learn(reply_of("{}")));
  EXPECT_EQ(restarted().encryption("auto"), Mode::kOff) << "it remembers a cluster without authentication";
}

TEST_F(ClusterTermsTest, AreWhatTheNodesSaidLastAlsoAfterARestart) {
  const struct {
    const char* response;
    bool is_open;
    Mode mode;
  } rows[] = {
      {R"({"open":false,"p2p":{"access":"on","encryption":"required"}})", false, Mode::kRequired},
      {R"({"open":false,"p2p":{"access":"on","encryption":"off"}})", false, Mode::kOff},
      {R"({"open":false,"p2p":{"access":"on","encryption":"unheard of"}})", false, Mode::kRequired},
      {R"({"open":true,"p2p":{"encryption":"off"}})", true, Mode::kOff},
      {R"({"open":false,"p2p":{"encryption":"off"}})", false, Mode::kOff},
      {R"({"p2p":{"access":"on"}})", false, Mode::kRequired},
      {"{}", true, Mode::kOff},
  };
  for (const auto& row : rows) {
    ASSERT_TRUE(restarted().learn(reply_of(row.response)));
    const ClusterTerms terms = restarted();
    EXPECT_EQ(terms.is_open(), row.is_open) << row.response;
    EXPECT_EQ(terms.encryption("auto"), row.mode) << row.response;
    EXPECT_EQ(terms.encryption("on"), Mode::kRequired);
    EXPECT_EQ(terms.encryption("off"), Mode::kOff);
  }
}

TEST_F(ClusterTermsTest, ATrackerWithoutHeartbeatsOpensOnlyAnAgentThatCanHaveNothingPrivate) {
  ASSERT_TRUE(restarted().note_failure(Code::kNotFound));
  EXPECT_FALSE(restarted().is_known()) << "it is enrolled";
  ASSERT_TRUE(access_.learn(reply_of(R"({"p2p":{"access":"on"}})")));
  ASSERT_TRUE(restarted().note_failure(Code::kNotFound));
  EXPECT_FALSE(restarted().is_known());
  ASSERT_TRUE(access_.learn(reply_of("{}")));
  ASSERT_TRUE(restarted().note_failure(Code::kUnavailable));
  EXPECT_FALSE(restarted().is_known());
  ASSERT_TRUE(restarted().note_failure(Code::kNotFound));
  EXPECT_TRUE(restarted().is_open());
}

TEST_F(ClusterTermsTest, ARefusalClosesTheAgentAndKeepsTheNames) {
  ASSERT_TRUE(restarted().learn(reply_of(R"({"open":true,"names":["registry.example"]})")));
  EXPECT_TRUE(restarted().is_open());
  ASSERT_TRUE(restarted().note_failure(Code::kDenied));
  names_.set_listed({});
  EXPECT_FALSE(restarted().is_open());
  EXPECT_TRUE(names_.has("registry.example:16000"));
}

}  // namespace
}  // namespace kraken::agent
