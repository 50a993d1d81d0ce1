#include "src/registry/content/failover.h"

#include <gtest/gtest.h>

#include "src/net/loop.h"

namespace kraken::content {
namespace {

constexpr std::string_view kBlob = "0123456789";

/// What one provider does.
struct Script {
  enum class Opens : std::uint8_t { kSource, kPasses, kFails, kOtherSize, kUnverified };
  Opens opens = Opens::kSource;
  std::uint64_t bytes = kBlob.size();  // after which its source fails
  Code failure = Code::kClosed;
};
using enum Script::Opens;

/// Returns one byte at a time, and cannot seek.
class Scripted final : public Source {
 public:
  Scripted(http::Range range, Script script)
      : Source(kBlob.size() + (script.opens == kOtherSize ? 1 : 0), range), script_(script) {}

  net::Task<Slice> next(std::span<char> buffer) override {
    if (script_.bytes-- == 0) co_return fail(script_.failure, "the source failed");
    buffer[0] = kBlob[rest_.offset];
    co_return advance({.bytes = 1});
  }
  net::Task<> verify() override {
    co_return script_.opens == kUnverified ? fail(Code::kPending, "still arriving") : Result<>();
  }

 private:
  Script script_;
};

class FailoverTest : public ::testing::Test {
 protected:
  ~FailoverTest() override { loops_.stop(); }

  template <class T>
  Result<T> run(net::Task<T> task) {
    return net::block_on(loops_.at(0).executor(), std::move(task));
  }

  Failover over(const std::vector<Script>& scripts) {
    calls_.clear();
    std::vector<Provider> providers;
    for (char name = 'a'; const Script& script : scripts)
      providers.emplace_back(std::bind_front(&FailoverTest::open, this, name++, script));
    return {kBlob.size(), {0, kBlob.size()}, std::move(providers)};
  }

  /// Begins with a source that fails at once, and reopens up to twice in a row.
  Failover reopening(Script script) {
    calls_.clear();
    auto first = std::make_unique<Scripted>(http::Range{0, kBlob.size()}, Script{.bytes = 0});
    Provider reopen = [this, script](const Attempt& attempt) {
      return open(attempt.is_last ? 'b' : 'a', script, attempt);
    };
    return {std::move(first), std::move(reopen), 2};
  }

  /// The bytes, or the name of the error.
  std::string read(Source& source) {
    const auto bytes = run(read_all(source, kBlob.size()));
    return bytes ? *bytes : std::string(info(bytes.error().code).name);
  }

  std::string calls_;  // "a0 b3+2": provider, offset, and the length if there is one

 private:
  net::Task<SourcePtr> open(char name, Script script, const Attempt& attempt) {
    calls_ += fmt::format("{}{}{}", calls_.empty() ? "" : " ", name, attempt.offset);
    if (attempt.length) calls_ += fmt::format("+{}", *attempt.length);
    if (script.opens == kPasses) co_return nullptr;
    if (script.opens == kFails) co_return fail(Code::kDenied, "refused");
    if (script.opens == kUnverified && attempt.must_be_verified) script.opens = kSource;
    co_return std::make_unique<Scripted>(range_within(kBlob.size(), attempt.offset, attempt.length).value(), script);
  }

  net::Loops loops_{1};
};

TEST_F(FailoverTest, ContinuesAtTheNextProvider) {
  const struct {
    std::vector<Script> providers;
    std::string_view result;
    std::string_view calls;
  } cases[] = {
      {{{}, {}}, kBlob, "a0"},
      {{{kPasses}, {}}, kBlob, "a0 b0"},
      {{{.bytes = 3}, {kPasses}, {.bytes = 4}, {}}, kBlob, "a0 b3 c3 d7"},
      {{{.bytes = 3}, {.bytes = 4}}, info(Code::kClosed).name, "a0 b3"},
      {{{.bytes = 3}, {kFails}, {}}, info(Code::kDenied).name, "a0 b3"},
      {{{.bytes = 3}, {kOtherSize}, {}}, info(Code::kUnavailable).name, "a0 b3"},
      {{{.bytes = 3, .failure = Code::kCancelled}, {}}, info(Code::kCancelled).name, "a0"},
      {{{kPasses}}, info(Code::kUnavailable).name, "a0"},
  };
  for (const auto& one : cases) {
    Failover source = over(one.providers);
    EXPECT_EQ(read(source), one.result) << one.calls;
    EXPECT_EQ(calls_, one.calls);
  }
}

TEST_F(FailoverTest, ReopensForAsLongAsSourcesDeliver) {
  Failover source = reopening({.bytes = 4});
  EXPECT_EQ(read(source), kBlob);
  EXPECT_EQ(calls_, "a0 a4 a8");
}

TEST_F(FailoverTest, GivesUpAfterALastTryWithoutProgress) {
  Failover source = reopening({.bytes = 0});
  EXPECT_EQ(read(source), info(Code::kClosed).name);
  EXPECT_EQ(calls_, "a0 b0");
}

TEST_F(FailoverTest, StaysFailedAfterAFinalError) {
  Failover source = over({{.bytes = 3}, {kFails}, {}});
  EXPECT_EQ(read(source), info(Code::kDenied).name);
  EXPECT_EQ(read(source), info(Code::kDenied).name);
}

TEST_F(FailoverTest, OpensASourceForEachRangeIfItCannotSeek) {
  Failover source = over({{}});
  ASSERT_TRUE(source.select({2, 3}));
  EXPECT_EQ(read(source), "234");
  ASSERT_TRUE(source.select({7, 3}));
  EXPECT_EQ(read(source), "789");
  ASSERT_TRUE(run(source.expect({{8, 2}})));
  ASSERT_TRUE(source.select({8, 2}));
  EXPECT_EQ(read(source), "89");
  EXPECT_EQ(calls_, "a2+3 a7 a8+2") << "only a lazy reader gets the blob's end without waiting for the digest";
}

TEST_F(FailoverTest, ReplacesASourceThatCannotBeVerified) {
  Failover source = over({{kUnverified}});
  ASSERT_TRUE(run(source.is_slow()));
  ASSERT_TRUE(run(source.verify()));
  EXPECT_EQ(calls_, "a0 a0");
  EXPECT_EQ(read(source), kBlob);
}

}  // namespace
}  // namespace kraken::content
