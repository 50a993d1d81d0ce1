#include "storage/backend/parallel_download.h"

#include <gtest/gtest.h>

#include "src/base/human.h"
#include "src/base/rng.h"
#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/manual_clock.h"
#include "storage/backend/continued_download.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

/// A service behind a link that needs 10 s for its object.
class ParallelDownloads : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kStep = 64 << 10, kObjectBytes = 500 * kStep;
  static constexpr Duration kStepOnLink = 20ms;

  struct Body final : Download {
    Body(ParallelDownloads& of, std::uint64_t offset, std::uint64_t length)
        : service(of), at(offset), end(offset + length) {
      bytes = length;
      service.most_open_ = std::max(service.most_open_, ++service.open_);
    }
    ~Body() override { --service.open_; }

    net::Task<std::size_t> read(std::span<char> into) override {
      if (end < kObjectBytes && service.rng_.chance(service.break_chance_)) co_return fail(Code::kClosed, "reset");
      const std::uint64_t count = std::min({kStep, into.size(), end - at});
      const Duration now = service.clock_.elapsed(), takes = kStepOnLink * count / kStep;
      service.link_free_ = std::max(service.link_free_, now) + takes;
      KR_CO_CHECK(co_await net::sleep_for(std::max(service.link_free_ - now, takes * service.slowdown_)));
      service.object_.copy(into.data(), count, std::exchange(at, at + count));
      service.sent_ += count;
      co_return count;
    }

    ParallelDownloads& service;
    std::uint64_t at, end;
  };

  ParallelDownloads() {
    for (std::uint64_t at = 0; at < kObjectBytes; at += 512) std::memcpy(&object_[at], &at, sizeof at);
  }

  ParallelSource::Opening open(std::uint64_t offset) {
    ++streams_;
    co_return std::make_unique<Body>(*this, offset, kObjectBytes - offset);
  }

  ParallelSource::Opening open_range(std::uint64_t offset, std::uint64_t length) {
    KR_CO_CHECK(co_await net::sleep_for(++ranges_ == unanswered_range_ ? 1h : latency_));
    if (!has_ranges_) co_return fail(Code::kUnsupported, "no ranges");
    co_return std::make_unique<Body>(*this, offset, length);
  }

  net::Task<> read_all(std::uint32_t connections) {
    KR_CO_TRY(auto first, co_await open(0));
    const auto download =
        in_parallel(std::move(first), {std::bind_front(&ParallelDownloads::open, this),
                                       std::bind_front(&ParallelDownloads::open_range, this), connections, 10ms});
    net::Scope scope(loop_.executor());
    download->read_ahead(scope);
    std::string received, buffer(100'000, '\0');
    while (const std::size_t count = (co_await download->read(buffer)).value()) received.append(buffer, 0, count);
    EXPECT_TRUE(received == object_);
    co_return co_await scope.stop();
  }

  double seconds(std::uint32_t connections = 16) {
    EXPECT_TRUE(clock_.run(loop_.executor(), read_all(connections)));
    EXPECT_EQ(open_, 0);
    return in_seconds(clock_.elapsed());
  }

  net::ManualClock clock_;
  net::Loop loop_;
  std::string object_ = std::string(kObjectBytes, 'x');
  Rng rng_{1};
  int slowdown_ = 5;  // of one connection against the link
  bool has_ranges_ = true;
  int unanswered_range_ = 0;
  double break_chance_ = 0;
  Duration latency_ = 10ms, link_free_{};
  int open_ = 0, most_open_ = 0, streams_ = 0, ranges_ = 0;
  std::uint64_t sent_ = 0;
};

TEST_F(ParallelDownloads, FillTheLinkWithOneCopy) {
  EXPECT_LT(seconds(), 12.5);
  EXPECT_EQ(sent_, kObjectBytes);
}

TEST_F(ParallelDownloads, LoseSecondsToAnUnansweredRange) {
  unanswered_range_ = 8;
  EXPECT_LT(seconds(), 25);
  EXPECT_GT(ranges_, unanswered_range_);
}

class ShortResponses : public ParallelDownloads {
 protected:
  ParallelSource::Opening open_short(std::uint64_t offset) {
    const std::uint64_t length = std::min(3 * kStep, kObjectBytes - offset);
    auto body = std::make_unique<Body>(*this, offset, length);
    body->bytes_after = kObjectBytes - offset - length;
    co_return body;
  }
  net::Task<std::string> read(std::uint64_t length) {
    KR_CO_TRY(const auto download, co_await open_whole(std::bind_front(&ShortResponses::open_short, this), length));
    std::string received, buffer(100'000, '\0');
    while (const std::size_t count = (co_await download->read(buffer)).value()) received.append(buffer, 0, count);
    EXPECT_EQ(download->bytes, received.size());
    co_return received;
  }
};

TEST_F(ShortResponses, AreContinued) {
  EXPECT_TRUE(clock_.run(loop_.executor(), read(UINT64_MAX)).value() == object_);
  EXPECT_TRUE(clock_.run(loop_.executor(), read(10 * kStep)).value() == object_.substr(0, 10 * kStep));
}

TEST_F(ParallelDownloads, KeepToTheirLimit) {
  EXPECT_LT(seconds(3), 20);
  EXPECT_EQ(most_open_, 3);
}

TEST_F(ParallelDownloads, ReturnToOneConnectionIfThatFillsTheLink) {
  slowdown_ = 1;
  EXPECT_LT(seconds(), 10.2);
  EXPECT_EQ(most_open_, 2);
  EXPECT_LT(ranges_, 6);
}

TEST_F(ParallelDownloads, AskAServiceWithoutRangesOnce) {
  has_ranges_ = false;
  EXPECT_LT(seconds(), 50.1);
  EXPECT_EQ(std::pair(streams_, ranges_), std::pair(1, 1));
}

TEST_F(ParallelDownloads, DoNotWaitForAServiceThatServesOneConnection) {
  latency_ = 1h;
  EXPECT_LT(seconds(), 50.1);
}

TEST_F(ParallelDownloads, ContinueBrokenRangesWhereTheyStopped) {
  break_chance_ = 0.03;
  EXPECT_LT(seconds(), 50);
  EXPECT_GT(streams_, 2);
  EXPECT_EQ(sent_, kObjectBytes);
}

}  // namespace
}  // namespace kraken::backend
