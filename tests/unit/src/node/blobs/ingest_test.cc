// A body's way into an upload, through large buffers and through its own.

#include "src/node/blobs/receiving/ingest.h"

#include "tests/unit/src/node/blobs/cluster.h"

namespace kraken::blobs {
namespace {

constexpr std::size_t kSpan = 512 << 10;
constexpr std::size_t kLarge = LargeBuffers::kBytes;

std::vector<Buffer> take_all(LargeBuffers& from) {
  std::vector<Buffer> taken;
  while (Buffer buffer = from.take()) taken.push_back(std::move(buffer));
  return taken;
}

/// No span of it is like another, so one that is written twice, or out of order, changes the digest.
std::string content_of(std::size_t bytes) {
  std::string content = test::pattern(bytes);
  for (std::size_t at = 0; at < bytes; at += kSpan) content[at] = static_cast<char>(at / kSpan);
  return content;
}

class Ingesting : public testing::Test {
 protected:
  Result<std::uint64_t> append(http::BodyReader body, std::optional<std::uint64_t> length = std::nullopt) {
    Ingest to{
        .pool = pool_, .large_buffers = large_, .upload = upload_, .lease = {}, .grown = [this](std::uint64_t bytes) {
          grown_ = bytes;
          ++parts_;
        }};
    return net::block_on(loops_.at(0).executor(), ingest(std::move(to), length, std::move(body)));
  }

  /// Gives `content`. Before every `stop`-th byte it awaits `then`, whose error breaks it.
  static http::BodyReader stopping(const std::string& content, std::size_t stop,
                                   const std::function<net::Task<void>(std::size_t sent)>& then) {
    return [&content, stop, then, sent = std::make_shared<std::size_t>(0)](std::span<char> into) {
      return read(&content, stop, then, sent, into);
    };
  }

  /// Until all whole spans of so many bytes were written and hashed.
  net::Task<void> until_grown(std::size_t sent) {
    for (int turn = 0; turn < 60'000; ++turn) {
      if (grown_ == sent / kSpan * kSpan) co_return Result<>();
      KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(1)));
    }
    co_return fail(Code::kDeadlineExceeded, "{} of {} bytes were passed on", grown_.load(), sent);
  }

  void expect_stored(const std::string& content) {
    ASSERT_TRUE(upload_->finish(Digest::of(content)));
    std::string stored(content.size() + 1, '\0');
    stored.resize(file::read_at(upload_->fd(), stored, 0).value());
    EXPECT_TRUE(stored == content);
  }

  kraken::test::TemporaryFolder folder_;
  std::unique_ptr<blob::Store> store_ =
      blob::Store::open({.path = folder_.path() / "blobs", .uploads_path = folder_.path() / "uploads"}).value();
  std::shared_ptr<blob::Upload> upload_ = store_->create_upload("one", 0).value();
  std::shared_ptr<LargeBuffers> large_ = std::make_shared<LargeBuffers>();
  std::atomic<std::uint64_t> grown_ = 0;
  std::atomic<std::size_t> parts_ = 0;
  net::Loops loops_{1};
  net::FilePool pool_{2, 64};

 private:
  static net::Task<std::size_t> read(const std::string* content, std::size_t stop,
                                     std::function<net::Task<void>(std::size_t)> then,
                                     std::shared_ptr<std::size_t> sent, std::span<char> into) {
    if (*sent > 0 && *sent % stop == 0) KR_CO_CHECK(co_await then(*sent));
    const std::size_t got = content->copy(into.data(), std::min(into.size(), stop - *sent % stop), *sent);
    *sent += got;
    co_return got;
  }
};

TEST_F(Ingesting, ALongBodyGoesOnInLargePartsAndGivesTheirBuffersBack) {
  const std::string content = content_of(kSpan + 10 * kLarge + 17);
  EXPECT_EQ(append(test::Cluster::body(content)).value(), content.size());
  EXPECT_EQ(parts_, 1 + 10 + 1);  // this body never waits, so no alarm has its turn within a buffer
  EXPECT_EQ(take_all(*large_).size(), LargeBuffers::kPerBodyMax);
  expect_stored(content);
}

TEST_F(Ingesting, WhileOthersHaveTheLargeBuffersItGoesSpanBySpan) {
  const std::vector<Buffer> theirs = take_all(*large_);
  const std::string content = content_of(2 * kLarge);
  EXPECT_EQ(append(test::Cluster::body(content), content.size()).value(), content.size());
  EXPECT_EQ(parts_, content.size() / kSpan);
  expect_stored(content);
}

TEST_F(Ingesting, AClientThatPausesHoldsNoWholeSpanBack) {
  const std::string content = content_of(3 * kLarge);
  const auto appended =
      append(stopping(content, 5 * kSpan / 2, [this](std::size_t sent) { return until_grown(sent); }));
  ASSERT_TRUE(appended) << appended.error().to_string();
  expect_stored(content);
}

TEST_F(Ingesting, OfABodyThatBreaksEveryWholeSpanStays) {
  const std::string content = content_of(3 * kLarge);
  const auto broken = append(stopping(content, kLarge + 4 * kSpan + 9, [](std::size_t) -> net::Task<void> {
    co_return fail(Code::kClosed, "the client left");
  }));
  ASSERT_FALSE(broken);
  EXPECT_EQ(broken.error().code, Code::kClosed);
  ASSERT_EQ(upload_->bytes(), kLarge + 4 * kSpan);
  ASSERT_TRUE(append(test::Cluster::body(content.substr(upload_->bytes()))));
  expect_stored(content);
}

TEST_F(Ingesting, BodiesOfOddLengthsFollowEachOtherAndNothingIsReadBeyondOne) {
  const std::string content = content_of(4 * kLarge);
  const http::BodyReader all = test::Cluster::body(content);
  for (const std::size_t length : {std::size_t{1}, kLarge + 1, kSpan - 2, std::size_t{0}, kLarge + kSpan}) {
    EXPECT_EQ(append(all, length).value(), length);
  }
  const auto rest = append(all, content.size());
  ASSERT_FALSE(rest);
  EXPECT_EQ(rest.error().code, Code::kInvalidArgument);
  expect_stored(content);
}

TEST(LargeBuffers, FollowTheThreadsAndTheMemory) {
  EXPECT_EQ(LargeBuffers::count_for(4, 16ULL << 30), 6U);
  EXPECT_EQ(LargeBuffers::count_for(32, 16ULL << 30), 48U);
  EXPECT_EQ(LargeBuffers::count_for(32, 512 << 20), 8U);
}

TEST(LargeBuffers, OnlyThoseThatRestAreGivenBackToTheSystem) {
  const auto large = std::make_shared<LargeBuffers>();
  std::vector<Buffer> taken = take_all(*large);
  for (const Buffer& buffer : taken) buffer[0] = 'x';
  const char* const resting = taken.back().get();
  taken.pop_back();
  large->trim();
  EXPECT_EQ(*resting, 'x');
  large->trim();
  EXPECT_EQ(*resting, '\0');
  for (const Buffer& buffer : taken) EXPECT_EQ(buffer[0], 'x');
}

}  // namespace
}  // namespace kraken::blobs
