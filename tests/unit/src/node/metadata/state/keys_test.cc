// Golden bytes of every key, and the property that their byte order is the order of what they name.

#include <gtest/gtest.h>

#include <algorithm>

#include "src/base/hex.h"
#include "src/base/rng.h"
#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

constexpr ShardId kShard{0x0102};
const Digest kDigest = Digest::parse("sha256:" + std::string(62, 'a') + "01").value();
const Digest kManifestInKey = Digest::parse("sha256:" + std::string(62, 'b') + "02").value();
const PushId kPush{Duration(0x1122334455667788), 0x99aabbccddeeff00};
const std::string kDigestHex = std::string(62, 'a') + "01";
const std::string kManifestHex = std::string(62, 'b') + "02";
const std::string kPushHex = "112233445566778899aabbccddeeff00";
const std::string kAppHex = "6c6962726172792f617070";  // library/app

TEST(Keys, HaveTheseBytes) {
  const Repository app = repository();
  const TagName v1 = tag();
  EXPECT_EQ(to_hex(kTags.key(kShard, {app, v1})), "010201" + kAppHex + "00" + "7631");
  EXPECT_EQ(to_hex(kTagsByManifest.key(kShard, {app, kManifestInKey, v1})),
            "010202" + kAppHex + "00" + kManifestHex + "7631");
  EXPECT_EQ(to_hex(kTagVersions.key(kShard, {app, v1})), "010203" + kAppHex + "00" + "7631");
  EXPECT_EQ(to_hex(kTagPulls.key(kShard, {app, v1})), "010206" + kAppHex + "00" + "7631");
  EXPECT_EQ(to_hex(kSettings.key(kSystemShard, {"a"})), "00000761");
  EXPECT_EQ(to_hex(kManifests.key(kShard, {app, kManifestInKey})), "010201" + kAppHex + "00" + kManifestHex);
  EXPECT_EQ(to_hex(kBlobs.key(kShard, {kDigest})), "010201" + kDigestHex);
  EXPECT_EQ(to_hex(kMarks.key(kShard, {kDigest, kPush})), "010202" + kDigestHex + kPushHex);
  EXPECT_EQ(to_hex(kGone.key(kShard, {kDigest, app})), "010203" + kDigestHex + kAppHex + "00");
  EXPECT_EQ(to_hex(kMembers.key(kShard, {kDigest, app})), "010206" + kDigestHex + kAppHex + "00");
  EXPECT_EQ(to_hex(kCollections.key(kShard, {kDigest})), "010204" + kDigestHex);
  EXPECT_EQ(to_hex(kWalk.key(kShard, {})), "010205");
  EXPECT_EQ(to_hex(kListings.key(kShard, {app, kDigest, kDigest})), "010203" + kAppHex + "00" + kDigestHex + kDigestHex);
  EXPECT_EQ(to_hex(kMetainfos.key(kShard, {kDigest})), "010201" + kDigestHex);
  EXPECT_EQ(to_hex(kAliases.key(kShard, {kDigest})), "010202" + kDigestHex);
  EXPECT_EQ(to_hex(kRefs.key(kShard, {kDigest, app, kManifestInKey, kPush})),
            "010201" + kDigestHex + kAppHex + "00" + kManifestHex + kPushHex);
  EXPECT_EQ(to_hex(kTasks.key(kShard, {TaskKey{Duration(1), 2, 3}})),
            "010201"
            "0000000000000001"
            "0000000000000002"
            "00000003");
  EXPECT_EQ(to_hex(kPeers.key(kShard, {InfoHash::parse(std::string(40, '1')).value(),
                              PeerId::parse(std::string(40, '2')).value()})),
            "010201" + std::string(40, '1') + std::string(40, '2'));
  EXPECT_EQ(to_hex(kPeerSweep.key(kShard, {})), "010202");
  EXPECT_EQ(to_hex(kTags.range(kShard, app).from), "010201" + kAppHex + "00");
  EXPECT_EQ(to_hex(kTags.range(kShard, app).to), "010201" + kAppHex + "01");
  EXPECT_EQ(to_hex(kTags.range(kShard).to), "010202");
  EXPECT_EQ(kPush.str(), kPushHex);
}

TEST(Keys, AreTakenApartAgain) {
  const auto expect_same = []<class T>(const T& table, const T::Key& key) {
    EXPECT_TRUE(table.parse(table.key(kShard, key)) == typename T::Parts(key.parts)) << table.name;
  };
  expect_same(kTags, {repository(), tag()});
  expect_same(kTagsByManifest, {repository(), kManifestInKey, tag()});
  expect_same(kTagHistory, {repository(), tag(), 0});
  expect_same(kManifests, {repository(), kManifestInKey});
  expect_same(kBlobs, {kDigest});
  expect_same(kAliases, {kDigest});
  expect_same(kMarks, {kDigest, kPush});
  expect_same(kMembers, {kDigest, Repository()});
  expect_same(kRefs, {kDigest, repository(), kManifestInKey, kPush});
  expect_same(kTasks, {TaskKey{Duration(7), 8, 9}});
}

TEST(Keys, CutShortOrTooLongAreNone) {
  const std::vector<std::string> all{kTags.key(kShard, {repository(), tag()}),
                                     kTagsByManifest.key(kShard, {repository(), kManifestInKey, tag()}),
                                     kManifests.key(kShard, {repository(), kManifestInKey}),
                                     kBlobs.key(kShard, {kDigest}),
                                     kMarks.key(kShard, {kDigest, kPush}),
                                     kRefs.key(kShard, {kDigest, repository(), kManifestInKey, kPush}),
                                     kTasks.key(kShard, {TaskKey{Duration(1), 2, 3}})};
  const auto any = [](std::string_view key) {
    return kManifests.parse(key) || kBlobs.parse(key) || kMarks.parse(key) || kRefs.parse(key) ||
           kTasks.parse(key) || kPeers.parse(key);
  };
  for (const std::string& key : all) {
    for (std::size_t size = 0; size < key.size(); ++size) any(std::string_view(key).substr(0, size));  // must not crash
    EXPECT_FALSE(any(key + std::string(60, '\xff')));
  }
  EXPECT_FALSE(any(""));
  EXPECT_FALSE(kTags.parse(kTags.key(kShard, {repository(), tag()}).substr(0, 8)));
}

TEST(Keys, AllBeginWithTheirShard) {
  const auto begins = [](const std::string& key) { return key.starts_with("\x01\x02"); };
  EXPECT_TRUE(begins(kTags.key(kShard, {repository(), tag()})) &&
              begins(kManifests.key(kShard, {repository(), kManifestInKey})) && begins(kBlobs.key(kShard, {kDigest})) &&
              begins(kTasks.key(kShard, {TaskKey{}})) && begins(kPeerSweep.key(kShard, {})));
}

// Names that are each other's prefixes, or differ in a character on either side of a separator, are what could go
// wrong.
const std::vector<std::string> kNames{"a", "a-b", "a.b", "a/b", "a0", "a_b", "aa", "ab", "b", "a/b/c", "a-b/c", "a--b"};
const std::vector<std::string> kTagNames{"v1", "v1.0", "v1-0", "V1", "_", "v10", "v2", "latest", "v", "0"};

TEST(Keys, ByteOrderIsLogicalOrder) {
  Rng rng(1);
  const auto random_name = [&] { return Repository::parse(kNames[rng.below(kNames.size())]).value(); };
  const auto random_tag = [&] { return TagName::parse(kTagNames[rng.below(kTagNames.size())]).value(); };
  const auto random_digest = [&] { return digest(static_cast<int>(rng.below(4))); };
  const auto random_push = [&] { return PushId{Duration(rng.below(3) << (rng.below(5) * 8)), rng.below(3)}; };
  const auto random_shard = [&] { return ShardId(static_cast<std::uint16_t>(rng.below(3) * 200)); };
  for (int i = 0; i < 20000; ++i) {
    const auto a = std::tuple(random_shard(), random_name(), random_tag());
    const auto b = std::tuple(random_shard(), random_name(), random_tag());
    const auto tag_key = [](const auto& t) { return kTags.key(get<0>(t), {get<1>(t), get<2>(t)}); };
    ASSERT_EQ(a < b, tag_key(a) < tag_key(b));

    const auto c = std::tuple(random_shard(), random_digest(), RefName{random_name(), random_digest(), random_push()});
    const auto d = std::tuple(random_shard(), random_digest(), RefName{random_name(), random_digest(), random_push()});
    const auto ref_key = [](const auto& t) {
      const auto& [shard, of, name] = t;
      return kRefs.key(shard, {of, name.repository, name.manifest, name.push});
    };
    ASSERT_EQ(c < d, ref_key(c) < ref_key(d));

    const auto e = std::tuple(
        random_shard(), TaskKey{Duration(rng.below(2000)), rng.below(300), static_cast<std::uint32_t>(rng.below(2))});
    const auto f = std::tuple(
        random_shard(), TaskKey{Duration(rng.below(2000)), rng.below(300), static_cast<std::uint32_t>(rng.below(2))});
    const auto task_key = [](const auto& t) { return kTasks.key(get<0>(t), {get<1>(t)}); };
    ASSERT_EQ(e < f, task_key(e) < task_key(f));

    const auto g = std::tuple(random_shard(), random_name(), random_digest());
    const auto h = std::tuple(random_shard(), random_name(), random_digest());
    const auto manifest_key = [](const auto& t) { return kManifests.key(get<0>(t), {get<1>(t), get<2>(t)}); };
    ASSERT_EQ(g < h, manifest_key(g) < manifest_key(h));
  }
}

TEST(Keys, ARepositorysRangeHasItsOwnTagsAlone) {
  for (const std::string& mine : kNames) {
    const auto range = kTags.range(kShard, Repository::parse(mine).value());
    for (const std::string& other : kNames) {
      const std::string key = kTags.key(kShard, {Repository::parse(other).value(), tag()});
      EXPECT_EQ(key >= range.from && key < range.to, mine == other) << mine << " " << other;
    }
  }
}

TEST(Keys, ATagsHistoryIsApartFromThatOfLongerNames) {
  const auto range = kTagHistory.range(kShard, repository(), tag("v1"));
  for (const std::string& other : kTagNames)
    EXPECT_EQ(range.contains(kTagHistory.key(kShard, {repository(), tag(other), history_slot(0)})), other == "v1") << other;
}

TEST(Keys, SkippingNeverLeavesTheRange) {
  auto range = kTags.range(kShard, repository("b"));
  const KeyRange whole = range;
  range.start_after({repository("a"), tag()});
  EXPECT_EQ(range.from, whole.from);
  range.start_after({repository("c"), tag()});
  EXPECT_EQ(range.from, whole.to);
}

TEST(Shards, AreTheTopBitsPlusOne) {
  const Shards shards = Shards::make(128).value();
  EXPECT_EQ(shards.of(Digest::parse("sha256:" + std::string(64, '0')).value()), ShardId(1));
  EXPECT_EQ(shards.of(Digest::parse("sha256:" + std::string(64, 'f')).value()), ShardId(128));
  EXPECT_EQ(shards.of(Digest::parse("sha256:01ff" + std::string(60, 'f')).value()), ShardId(1));
  EXPECT_EQ(shards.of(Digest::parse("sha256:0200" + std::string(60, '0')).value()), ShardId(2));
  EXPECT_EQ(shards.of(repository()), shards.of(Digest::of("library/app")));
  for (const std::uint32_t bad : {0u, 3u, 8192u}) EXPECT_FALSE(Shards::make(bad));
  EXPECT_EQ(Shards::make(1)->of(kManifestInKey), ShardId(1));
}

}  // namespace
}  // namespace kraken::metadata::state::test
