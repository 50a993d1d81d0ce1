#include "src/base/log.h"

#include <poll.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <thread>
#include <utility>

#include "src/base/log_file.h"
#include "src/base/metrics.h"
#include "src/base/printable.h"

namespace kraken::log {
namespace {

constexpr std::size_t kWaitingMax = 4 << 20;  // bytes of lines that nobody has read yet
constexpr int kLastWordsMs = 1000;

std::atomic<Level> least_level{Level::kInfo};
std::atomic<bool> all_written{true};  // outside of Writer, for handlers of signals

/// Writes to standard error on a thread of its own, so that a reader that stalls holds up nobody else. Lines that do
/// not fit into memory any more are dropped, counted, and told of once all that waited is written.
class Writer {
 public:
  Writer() {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);  // signals are for the other threads
    std::thread([this] { run(); }).detach();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  void take(std::string_view line) {
    if (::getpid() != process_) {  // a forked child has none but the thread that forked
      write_out(line);
      return;
    }
    {
      const std::scoped_lock lock(mutex_);
      if (waiting_.size() + line.size() > kWaitingMax) return drop(1);
      waiting_ += line;
      all_written = false;
    }
    work_.notify_one();
  }

 private:
  [[noreturn]] void run() {
    std::string lines;
    std::unique_lock lock(mutex_);
    for (;;) {
      work_.wait(lock, [this] { return !waiting_.empty(); });
      lines.clear();
      std::swap(lines, waiting_);
      lock.unlock();
      append_to_file(lines);
      const std::size_t lost = write_out(lines);
      if (lines.capacity() > kWaitingMax / 16) lines = {};
      lock.lock();
      if (lost > 0) drop(lost);
      if (!waiting_.empty()) continue;
      if (lost == 0 && dropped_ > 0) {
        const std::uint64_t dropped = std::exchange(dropped_, 0);
        lock.unlock();
        write(Level::kWarn, "log.dropped",
              fmt::format("lines={} what=\"the log output was blocked or failed\"", dropped));
        lock.lock();
        continue;
      }
      all_written = true;
    }
  }

  void drop(std::size_t lines) {
    dropped_ += lines;
    counter_.add(static_cast<double>(lines));
  }

  /// How many lines were not written, or not whole.
  std::size_t write_out(std::string_view lines) {
    if (std::exchange(torn_, false)) lines_begin();
    while (!lines.empty()) {
      const ssize_t put = ::write(STDERR_FILENO, lines.data(), lines.size());
      if (put > 0) {
        torn_ = lines[static_cast<std::size_t>(put) - 1] != '\n';
        lines.remove_prefix(static_cast<std::size_t>(put));
      } else if (errno == EAGAIN) {  // somebody who shares it made it so
        pollfd room{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
        ::poll(&room, 1, -1);
      } else if (errno != EINTR) {
        return static_cast<std::size_t>(std::ranges::count(lines, '\n'));
      }
    }
    return 0;
  }
  /// What comes after half a line is not to look like its end.
  static void lines_begin() { [[maybe_unused]] const ssize_t put = ::write(STDERR_FILENO, "\n", 1); }

  metrics::Counter& counter_ = metrics::counter(
      "kr_log_dropped_lines_total", "Log lines dropped because the log output was blocked or failed");
  const pid_t process_ = ::getpid();
  std::mutex mutex_;  // guards waiting_ and dropped_
  std::condition_variable work_;
  std::string waiting_;
  std::uint64_t dropped_ = 0;  // since it was last told
  bool torn_ = false;          // the last line went out in part; the writer's own
};

Writer& writer() {
  static auto* instance = new Writer;  // never destroyed: its thread runs until the process ends
  return *instance;
}

class Sink final : public spdlog::sinks::base_sink<std::mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    writer().take({line.data(), line.size()});
  }
  void flush_() override {}
};

/// One for each format, so that a line never has the frame of the other while the format changes.
std::unique_ptr<spdlog::logger> logger(const char* pattern) {
  auto made = std::make_unique<spdlog::logger>("kraken", std::make_shared<Sink>());
  made->set_level(spdlog::level::trace);
  made->set_pattern(pattern, spdlog::pattern_time_type::utc);
  return made;
}

struct Target {
  std::atomic<Format> format{Format::kConsole};
  std::string process;
  std::unique_ptr<spdlog::logger> console = logger("%Y-%m-%dT%H:%M:%S.%eZ %l %v");
  std::unique_ptr<spdlog::logger> json = logger(R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%l",%v})");
};

/// The last lines say why the process ends. Where another has the signal, as sanitizers do, it stays theirs.
void flush_before_the_end() {
  std::atexit([] { flush(); });
  for (const int number : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
    struct sigaction present{};
    if (sigaction(number, nullptr, &present) != 0 || present.sa_handler != SIG_DFL) continue;
    struct sigaction wait{};
    wait.sa_handler = [](int) { flush(); };  // then the default, at the same place
    wait.sa_flags = static_cast<int>(SA_RESETHAND);
    sigaction(number, &wait, nullptr);
  }
}

Target& target() {
  static auto* instance = [] {
    writer();
    flush_before_the_end();
    return new Target;
  }();
  return *instance;
}

spdlog::level::level_enum translate(Level level) {
  switch (level) {
    case Level::kDebug:
      return spdlog::level::debug;
    case Level::kInfo:
      return spdlog::level::info;
    case Level::kWarn:
      return spdlog::level::warn;
    case Level::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

}  // namespace

void configure(Level least, Format format, std::string process) {
  target().process = std::move(process);
  change(least, format);
}

void change(Level least, Format format) {
  least_level = least;
  target().format = format;
}

bool enabled(Level level) noexcept { return level >= least_level.load(std::memory_order_relaxed); }

void write(Level level, std::string_view event, std::string_view fields) {
  const Target& to = target();
  if (to.format == Format::kJson) {
    const auto quoted = [](std::string_view text) {
      return nlohmann::json(text).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
    };
    to.json->log(translate(level), "\"process\":{},\"event\":{},\"fields\":{}", quoted(to.process), quoted(event),
                 quoted(fields));
    return;
  }
  to.console->log(translate(level), "{} {} {}", to.process, event, printable(fields));
}

void flush() noexcept {
  const int before = errno;
  for (int waited = 0; !all_written && waited < kLastWordsMs; ++waited) ::poll(nullptr, 0, 1);
  errno = before;
}

}  // namespace kraken::log
