#include "src/core/torrent_info.h"

#include <gtest/gtest.h>

namespace kraken {
namespace {

TorrentInfo growing_with(std::vector<PieceHash> hashes) {
  TorrentInfo info =
      TorrentInfo::growing(Digest::of("blob"), 100'000, 32 << 10, {Digest::of("swarm"), "a \"node\""}).value();
  info.hashes = std::move(hashes);
  return info;
}

TEST(TorrentInfo, AnUpdateRepeatsOneHashAndAddsTheRest) {
  const TorrentInfo later = growing_with({{1}, {2}, {3}});
  for (TorrentInfo known : {growing_with({}), growing_with({{1}}), growing_with({{1}, {2}}), later}) {
    ASSERT_TRUE(known.extend(TorrentInfo::parse(later.after(known.hashes_end()).json()).value()));
    EXPECT_EQ(known.json(), later.json());
  }
}

TEST(TorrentInfo, ASourceMayBeBehindButNotDifferent) {
  TorrentInfo known = growing_with({{1}, {2}});
  EXPECT_TRUE(known.extend(growing_with({}).after(2)));
  EXPECT_TRUE(known.extend(growing_with({{1}}).after(2)));
  EXPECT_EQ(known.extend(growing_with({{1}, {9}, {3}}).after(2)).error().code, Code::kDigestMismatch);
  EXPECT_FALSE(known.extend(growing_with({{1}, {2}, {3}}).after(3)));  // nothing to compare
  EXPECT_EQ(known.hashes_end(), 2U);
}

TEST(TorrentInfo, UberKrakenAndThisOneReadEachOthersMetainfo) {
  const MetaInfo plain = make_metainfo("hello", 4 << 20);
  EXPECT_FALSE(TorrentInfo::parse(plain.json()).value().is_hashed());
  const TorrentInfo hashed{.metainfo = plain, .hashes = {last_piece_hash(plain.digest)}};
  EXPECT_TRUE(hashed.json().ends_with(R"("First":0,"Hashes":"LPJNul+wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ="})"));
  EXPECT_EQ(MetaInfo::parse(hashed.json()).value(), plain);
  EXPECT_FALSE(MetaInfo::parse(growing_with({}).json()));
}

TEST(TorrentInfo, MalformedInputIsAnError) {
  for (const char* text : {"", "[]", "7", R"({"Growing":3})", R"({"Growing":{}})"})
    EXPECT_FALSE(TorrentInfo::parse(text));
  EXPECT_FALSE(TorrentInfo::parse(growing_with({{1}, {2}, {3}, {4}, {5}}).json()));
  EXPECT_FALSE(TorrentInfo::growing({}, UINT64_MAX, 32 << 10, {}));
}

}  // namespace
}  // namespace kraken
