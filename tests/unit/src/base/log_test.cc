#include "src/base/log.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string>

#include "src/base/fatal.h"
#include "src/base/file.h"
#include "src/base/metrics.h"

namespace kraken {
namespace {

/// Standard error is a pipe as long as this lives.
class LogIntoAPipe : public testing::Test {
 protected:
  LogIntoAPipe() {
    log::flush();
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) std::abort();
    reading_ = UniqueFd(ends[0]);
    ::dup2(ends[1], STDERR_FILENO);
    ::close(ends[1]);
  }
  ~LogIntoAPipe() override {
    log::flush();
    ::dup2(before_.get(), STDERR_FILENO);
    log::change(log::Level::kWarn, log::Format::kConsole);
  }

  /// Reads until a line has `what`; all of it.
  std::string read_until(std::string_view what) {
    std::string text;
    std::array<char, 65536> some{};
    while (text.find(what) == std::string::npos || text.back() != '\n') {
      pollfd ready{.fd = reading_.get(), .events = POLLIN, .revents = 0};
      if (::poll(&ready, 1, 20'000) != 1) break;
      const ssize_t got = ::read(reading_.get(), some.data(), some.size());
      if (got <= 0) break;
      text.append(some.data(), static_cast<std::size_t>(got));
    }
    return text;
  }

  const UniqueFd before_{::dup(STDERR_FILENO)};
  UniqueFd reading_;
};

TEST_F(LogIntoAPipe, WhoLogsWaitsForNoReaderAndWhatWasDroppedIsToldOnce) {
  const auto dropped = [] { return metrics::counter("kr_log_dropped_lines_total", "").value(); };
  const double before = dropped();
  const std::string much(10'000, 'x');
  constexpr int kLines = 1000;
  // Nothing reads the pipe yet, so a logger that waited for the reader would hang here.
  for (int i = 0; i < kLines; ++i) log::error("test.much", "{}", much);
  const double lost = dropped() - before;
  EXPECT_GT(lost, 0);
  EXPECT_LT(lost, kLines);
  const std::string text = read_until("log.dropped");
  EXPECT_NE(text.find(fmt::format("log.dropped lines={} ", lost)), std::string::npos) << text.substr(text.size() - 200);
  EXPECT_EQ(std::ranges::count(text, '\n'), kLines - static_cast<int>(lost) + 1);

  log::error("test.after", "all is well");
  const std::string after = read_until("test.after");
  EXPECT_EQ(after.find("log.dropped"), std::string::npos);
}

TEST_F(LogIntoAPipe, EachLineHasOneFormatWhileItChanges) {
  log::error("test.plain", "a=1");
  log::change(log::Level::kError, log::Format::kJson);
  log::error("test.json", "a=\"1\"");
  log::change(log::Level::kError, log::Format::kConsole);
  log::info("test.quiet", "");
  log::error("test.last", "");
  const std::string text = read_until("test.last");
  EXPECT_NE(text.find("test.plain a=1\n"), std::string::npos) << text;
  EXPECT_NE(text.find(R"("event":"test.json","fields":"a=\"1\""})"), std::string::npos) << text;
  EXPECT_EQ(text.find("test.quiet"), std::string::npos) << text;
}

TEST(LastWords, AreWrittenBeforeTheProcessEnds) {
  // Each in a process of its own from its start: a forked one would lack the writer's thread.
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  log::error("test.before", "");
  EXPECT_EXIT(end_process("test.end", "why=test"), testing::ExitedWithCode(kExitDisk), "test.end why=test");
  EXPECT_EXIT((log::error("test.end", "why=exit"), std::exit(3)), testing::ExitedWithCode(3), "test.end why=exit");
}

}  // namespace
}  // namespace kraken
