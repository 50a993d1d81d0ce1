#include "src/p2p/capability.h"

#include <gmock/gmock.h>

#include "src/base/codec.h"
#include "src/core/base64.h"
#include "src/net/signature.h"
#include "src/p2p/admission.h"
#include "tests/unit/src/net/authority.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::p2p {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::HasSubstr;

class CapabilityTest : public ::testing::Test {
 protected:
  std::shared_ptr<const net::Certificates> agent() {
    authority_.sign("agent", {"127.0.0.1"});
    config::Tls tls;
    tls.dir = authority_.folder();
    return net::Certificates::open(tls, "agent").value();
  }
  std::string why_not(const std::string& text) const {
    const auto read = nodes_.read(text, now_);
    return read ? "taken" : read.error().detail;
  }
  const BlockList blocks_;

  std::string why_not(const Admission& admission, const PeerInfo& peer, WallTime now) const {
    const auto checked = admission.check(right_.digest, peer, nodes_.sign(right_).value(), now);
    return checked ? "taken" : checked.error().detail;
  }

  const WallTime now_ = std::chrono::floor<seconds>(system_clock().wall());
  const kraken::test::TemporaryFolder folder_;
  net::test::Authority authority_{folder_.path()};
  const std::shared_ptr<const net::Certificates> node_ = authority_.certify("a");
  const Capabilities nodes_{node_};
  const Capability right_{.repository = "team-a/app",
                          .digest = Digest::of("a blob"),
                          .peer_id = random_peer_id(),
                          .addresses = {"10.0.0.11", "fd00::b"},
                          .until = now_ + minutes(30)};
};

TEST_F(CapabilityTest, OfANodeIsReadByEveryoneOfTheCluster) {
  const std::string text = nodes_.sign(right_).value();
  EXPECT_LT(text.size(), 1500U) << "each handshake and some answers of the tracker have one";
  EXPECT_EQ(text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"),
            std::string::npos);
  for (const auto& reader : {authority_.certify("b"), agent()}) {
    const Capabilities reads(reader);
    for (int again = 0; again < 2; ++again) {
      const auto read = reads.read(text, now_);
      ASSERT_TRUE(read) << read.error().detail;
      EXPECT_EQ(*read, right_);
    }
    // By the same node, whose certificate is known by now.
    Capability other = right_;
    other.repository = "team-b/app";
    EXPECT_EQ(reads.read(nodes_.sign(other).value(), now_)->repository, "team-b/app");
  }
}

TEST_F(CapabilityTest, OfAnybodyElseIsNone) {
  EXPECT_THAT(why_not(Capabilities(agent()).sign(right_).value()), HasSubstr("not a node of this cluster"));
  net::test::Authority other(folder_.path(), "other");
  EXPECT_THAT(why_not(Capabilities(other.certify("a")).sign(right_).value()), HasSubstr("not trusted"));
  EXPECT_FALSE(Capabilities(other.certify("a")).read(nodes_.sign(right_).value(), now_));
  const auto without = net::Certificates::open({}, "agent").value();
  EXPECT_FALSE(Capabilities(without).sign(right_));
  EXPECT_FALSE(Capabilities(without).read(nodes_.sign(right_).value(), now_));
}

TEST_F(CapabilityTest, WithAChangedByteIsNone) {
  const std::string text = nodes_.sign(right_).value();
  const std::string bytes = from_base64url(text).value();
  // Also where the certificate is known, and one signature is all that is looked at.
  ASSERT_EQ(why_not(text), "taken");
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string changed = bytes;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    EXPECT_NE(why_not(base64url(changed)), "taken") << at;
  }
  for (const std::string& nonsense :
       {std::string(), std::string("%"), text.substr(0, 400), text + "AAAA", std::string(100'000, 'A')})
    EXPECT_NE(why_not(nonsense), "taken") << nonsense.substr(0, 50);
}

TEST_F(CapabilityTest, IsNoneIfItsNodeSignedSomethingElse) {
  const net::TlsFiles own = node_->files();
  const std::string certificate = net::certificate_of(own).value();
  for (const std::string& said :
       {std::string("e30.e30"), std::string("kraken capability 2\n"), std::string("kraken capability 1\n")}) {
    const std::string signature = net::sign(own, said).value();
    EXPECT_NE(why_not(base64url(Writer().bytes(said).bytes(certificate).raw(signature).take())), "taken") << said;
  }
}

TEST_F(CapabilityTest, IsGoodForOnePeerAndBlobAndWhereThatPeerComesFrom) {
  const Admission admission(authority_.certify("b"), [] { return Admission::Rule{.is_on = true}; }, blocks_);
  const PeerInfo peer{right_.peer_id, "10.0.0.11", 1, false, false};
  EXPECT_EQ(why_not(admission, peer, now_), "taken");
  for (const char* same : {"fd00::b", "::ffff:10.0.0.11"}) {
    PeerInfo other = peer;
    other.ip = same;
    EXPECT_EQ(why_not(admission, other, now_), "taken") << same;
  }
  PeerInfo moved = peer;
  moved.ip = "10.0.0.12";
  EXPECT_THAT(why_not(admission, moved, now_), HasSubstr("issued to a peer at 10.0.0.11 or fd00::b"));
  PeerInfo thief = peer;
  thief.peer_id = random_peer_id();
  EXPECT_THAT(why_not(admission, thief, now_), HasSubstr("issued to another peer"));
  const auto other_blob = admission.check(Digest::of("another"), peer, nodes_.sign(right_).value(), now_);
  ASSERT_FALSE(other_blob);
  EXPECT_EQ(other_blob.error().code, Code::kDenied);
  EXPECT_THAT(other_blob.error().detail, HasSubstr("another blob"));
}

TEST_F(CapabilityTest, ForAnOutageNamesItsRepositoryAndHasNoGrace) {
  const Admission admission(
      authority_.certify("b"), [] { return Admission::Rule{.is_on = true, .grace = minutes(10)}; }, blocks_);
  const PeerInfo peer{right_.peer_id, "10.0.0.11", 1, false, false};
  Capability wide = right_;
  wide.digest = {};
  const std::string text = nodes_.sign(wide).value();
  EXPECT_EQ(admission.check(right_.digest, peer, text, now_).value(), right_.repository);
  EXPECT_FALSE(admission.check(right_.digest, peer, text, wide.until + minutes(2)));
  EXPECT_FALSE(admission.check(right_.digest, {random_peer_id(), peer.ip}, text, now_));
}

TEST_F(CapabilityTest, EndsAndIsGoodForTheGraceWhereThereIsOne) {
  std::chrono::seconds grace{};
  bool is_on = true;
  const Admission admission(
      authority_.certify("b"), [&] { return Admission::Rule{.is_on = is_on, .grace = grace}; }, blocks_);
  const PeerInfo peer{right_.peer_id, "10.0.0.11", 1, false, false};
  EXPECT_EQ(why_not(admission, peer, right_.until + seconds(50)), "taken") << "clocks differ a little";
  EXPECT_THAT(why_not(admission, peer, right_.until + minutes(2)), HasSubstr("has expired"));
  grace = minutes(10);
  EXPECT_EQ(why_not(admission, peer, right_.until + minutes(10)), "taken");
  EXPECT_THAT(why_not(admission, peer, right_.until + minutes(12)), HasSubstr("has expired"));
  EXPECT_FALSE(admission.check(right_.digest, peer, "", now_));
  is_on = false;
  EXPECT_TRUE(admission.check(right_.digest, peer, "", now_));
}

}  // namespace
}  // namespace kraken::p2p
