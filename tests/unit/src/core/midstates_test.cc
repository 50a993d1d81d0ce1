#include "src/core/midstates.h"

#include <gtest/gtest.h>

#include <random>

#include "src/base/metrics.h"

namespace kraken {
namespace {

constexpr std::size_t kSpan = Midstates::kSpanBytes;

std::string noise(std::size_t size) {
  std::mt19937 random(static_cast<std::uint32_t>(size));
  std::string made(size, '\0');
  for (char& byte : made) byte = static_cast<char>(random());
  return made;
}

Digest hashed(std::string_view content, std::shared_ptr<Midstates> midstates, std::size_t step = kSpan) {
  BlobHasher hasher(std::move(midstates));
  for (std::size_t at = 0; at < content.size(); at += step) hasher.update(content.substr(at, step));
  return hasher.finish();
}

std::shared_ptr<Midstates> noted_of(std::string_view content) {
  auto noted = std::make_shared<Midstates>();
  hashed(content, noted);
  return noted;
}

/// By how many spans the counter rises where lanes are hashed side by side; elsewhere midstates are only passed on.
double where_used(int spans) {
  Sha256Lanes lanes{};
  return sha256_lanes(lanes, nullptr, 0) ? spans : 0;
}

double counted(const char* verdict) {
  return metrics::counter("kr_sha256_spans_total", "", {{"midstates", verdict}}).value();
}

TEST(Midstates, AForkCountsOnlyIfItBeganFromTheRightState) {
  const std::string content = noise(2 * kSpan + 77);
  for (const bool is_right : {true, false}) {
    BlobHasher hasher(noted_of(is_right ? content : noise(2 * kSpan)));
    EXPECT_EQ(hasher.fork(kSpan + 64), nullptr);
    const auto fork = hasher.fork(kSpan);
    ASSERT_NE(fork, nullptr);
    fork->update(content.substr(kSpan));
    EXPECT_FALSE(hasher.join(*fork)) << "the first span is missing";
    hasher.update(content.substr(0, kSpan));
    ASSERT_EQ(hasher.join(*fork), is_right);
    hasher.update(content.substr(hasher.bytes()));
    EXPECT_EQ(hasher.finish(), Digest::of(content));
  }
}

TEST(Midstates, TheDigestIsTheSameWhoeverNotesOrUsesThem) {
  for (const std::size_t size : {std::size_t{0}, std::size_t{55}, kSpan - 1, kSpan, kSpan + 1, 3 * kSpan + 40'000}) {
    const std::string content = noise(size);
    for (const std::size_t step : {std::size_t{1001}, kSpan - 1, kSpan, 4 * kSpan}) {
      const auto midstates = std::make_shared<Midstates>();
      EXPECT_EQ(hashed(content, midstates, step), Digest::of(content)) << size << " noted by " << step;
      EXPECT_EQ(midstates->encode(0, size), noted_of(content)->encode(0, size)) << size << " by " << step;
      EXPECT_EQ(hashed(content, midstates, step), Digest::of(content)) << size << " used by " << step;
    }
  }
}

TEST(Midstates, TheFirstIsTheInitialHashValueBigEndian) {
  const std::string encoded = noted_of(noise(kSpan))->encode(0, kSpan);
  ASSERT_EQ(encoded.size(), 512U);
  EXPECT_EQ(encoded.substr(0, 4), "\x6a\x09\xe6\x67");
  EXPECT_EQ(encoded.substr(28, 4), "\x5b\xe0\xcd\x19");
}

// By its name, so that it is tried where sha256_lanes takes AVX-512 too.
TEST(Midstates, LanesHashedInPairsEndWhereTheNextBegin) {
  const std::string content = noise(2 * kSpan);
  const auto noted = noted_of(content);
  const Sha256Lanes begins = noted->of(0).value();
  Sha256Lanes ends = begins;
  if (!sha256_lanes_in_pairs(ends, content.data(), kSpan / ends.size())) GTEST_SKIP() << "no SHA instructions here";
  for (std::size_t lane = 0; lane + 1 < ends.size(); ++lane) EXPECT_EQ(ends[lane], begins[lane + 1]) << lane;
  EXPECT_EQ(ends.back(), noted->of(1).value().front());
}

TEST(Midstates, ThoseThatCameWithPiecesAreUsed) {
  const std::string content = noise(5 * kSpan + 7);
  const auto giver = noted_of(content);
  for (const std::size_t piece : {kSpan / 4, 3 * kSpan / 2, 2 * kSpan}) {
    const auto taker = std::make_shared<Midstates>();
    for (std::size_t at = 0; at < content.size(); at += piece) {
      const std::size_t length = std::min(piece, content.size() - at);
      taker->decode(at, length, giver->encode(at, length));
    }
    const double before = counted("right");
    EXPECT_EQ(hashed(content, taker), Digest::of(content));
    EXPECT_EQ(counted("right") - before, where_used(5)) << piece;
  }
}

TEST(Midstates, AWrongOneInAnyLaneChangesNoDigestAndIsPutRight) {
  const std::string content = noise(3 * kSpan);
  const auto midstates = noted_of(content);
  const Sha256Lanes right = midstates->of(1).value();
  for (std::size_t lane = 0; lane < right.size(); ++lane) {
    Sha256Lanes wrong = right;
    wrong[lane][lane % 8] ^= 1;
    midstates->set(1, wrong);
    const double before = counted("wrong");
    EXPECT_EQ(hashed(content, midstates), Digest::of(content)) << lane;
    EXPECT_EQ(counted("wrong") - before, where_used(1)) << lane;
    EXPECT_EQ(midstates->of(1), right) << lane;
  }
}

TEST(Midstates, ThoseOfTheTrueBlobDoNotMakeOtherBytesPassForIt) {
  const std::string content = noise(3 * kSpan);
  for (std::size_t at = kSpan; at < 2 * kSpan; at += kSpan / 16) {
    std::string forged = content;
    forged[at] ^= 1;
    EXPECT_EQ(hashed(forged, noted_of(content)), Digest::of(forged)) << at;
  }
}

TEST(Midstates, ABlobOfMoreBitsThanAWordCountsEndsRight) {
  const std::string span = noise(kSpan);
  const auto midstates = std::make_shared<Midstates>();
  const auto all_into = [&](auto&& hasher) {
    for (int i = 0; i < 1025; ++i) hasher.update(span);
    return hasher.finish();
  };
  const Digest expected = all_into(Sha256());
  EXPECT_EQ(all_into(BlobHasher(midstates)), expected);
  EXPECT_EQ(all_into(BlobHasher(midstates)), expected);
}

TEST(Midstates, WhatIsUnknownOrOfAnotherLengthIsLeftOut) {
  Midstates midstates;
  EXPECT_EQ(midstates.encode(0, 2 * kSpan), "");
  midstates.decode(0, 2 * kSpan, std::string(Midstates::kBytes, 'x'));
  EXPECT_FALSE(midstates.of(0));
  const std::string second_alone = std::string(Midstates::kBytes, '\0') + std::string(Midstates::kBytes, 'x');
  midstates.decode(0, 2 * kSpan, second_alone);
  EXPECT_FALSE(midstates.of(0));
  EXPECT_EQ(midstates.encode(0, 2 * kSpan), second_alone);
}

TEST(Midstates, PartOfASpanUsesItsLanesAndSurvivesAWrongOne) {
  std::string content(2 * kSpan, '\0');
  for (std::size_t at = 0; at < content.size(); ++at) content[at] = static_cast<char>(at % 251);
  for (const std::size_t step : {kSpan / 2, kSpan / 4, kSpan * 3 / 8}) {
    const auto midstates = std::make_shared<Midstates>();
    std::vector<Sha256State> expected, observed;
    BlobHasher(midstates, [&](const Sha256State& state) { expected.push_back(state); }).update(content);
    Sha256Lanes wrong = *midstates->of(1);
    ++wrong[9][0];
    midstates->set(1, wrong);
    BlobHasher hasher(midstates, [&](const Sha256State& state) { observed.push_back(state); });
    for (std::size_t at = 0; at < content.size(); at += step) hasher.update(std::string_view(content).substr(at, step));
    EXPECT_EQ(hasher.finish(), Digest::of(content));
    EXPECT_EQ(observed, expected);
  }
}

TEST(Midstates, AProcessKeepsSoManyAndNoMore) {
  Midstates later;
  {
    Midstates many(SIZE_MAX);
    for (std::size_t span = 0; span <= Midstates::kSpansMax; ++span) many.set(span, {});
    EXPECT_TRUE(many.of(1));
    EXPECT_FALSE(many.of(0));
    later.set(0, {});
    EXPECT_FALSE(later.of(0));
  }
  later.set(0, {});
  EXPECT_TRUE(later.of(0));
}

}  // namespace
}  // namespace kraken
