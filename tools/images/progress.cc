#include "tools/images/progress.h"

#include <algorithm>
#include <condition_variable>
#include <cstdio>

#include <unistd.h>

#include "tools/command.h"
#include "tools/output.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kBarWidth = 20;
constexpr Duration kDrawEvery = std::chrono::milliseconds(250);
constexpr Duration kStill = std::chrono::seconds(1);  // without a byte: something is waited for
constexpr std::uint64_t kDirectBytes = 64 << 10;      // such blobs have no swarm to ask about

/// fmt::print throws at a closed pipe, which only the main thread may do.
template <class... Args>
void show(fmt::format_string<Args...> format, Args&&... args) {
  std::fputs(fmt::format(format, std::forward<Args>(args)...).c_str(), stderr);
}

std::string peers_share(std::optional<double> share) { return share ? fmt::format(", {:.0f} % from peers", 100 * *share) : ""; }

}  // namespace

Progress::Progress(std::string verb, Look look)
    : verb_(std::move(verb)), terminal_(::isatty(STDERR_FILENO) != 0), look_(std::move(look)), start_(system_clock().monotonic()), moved_at_(start_),
      watcher_([this](const std::stop_token& stop) { watch(stop); }) {}

Progress::~Progress() {
  watcher_ = {};
  if (terminal_) erase_line();
}

void Progress::add_total(std::uint64_t bytes) {
  const std::scoped_lock lock(mutex_);
  total_ += bytes;
}

void Progress::step(std::string waits_for) {
  const std::scoped_lock lock(mutex_);
  waits_for_ = std::move(waits_for);
  moved_at_ = system_clock().monotonic();
}

void Progress::begin(const Digest& blob, std::uint64_t offset) {
  const std::scoped_lock lock(mutex_);
  running_[blob] = offset;
}

void Progress::moved(const Digest& blob, std::uint64_t bytes) {
  const std::scoped_lock lock(mutex_);
  running_[blob] += bytes;
  moved_by_wire_ += bytes;
  moved_at_ = system_clock().monotonic();
}

Progress::Seen Progress::look(const std::string& blob) {
  const std::scoped_lock lock(looking_);
  return look_ && !blob.empty() ? look_(blob) : Seen{};
}

void Progress::done(const artifact::File& file, bool was_there) {
  const Seen seen = was_there || file.bytes <= kDirectBytes ? Seen{} : look(file.digest.str());
  const auto bytes = static_cast<double>(file.bytes);
  const std::scoped_lock lock(mutex_);
  running_.erase(file.digest);
  done_ += file.bytes;
  if (seen.from_peers) from_peers_ = from_peers_.value_or(0) + *seen.from_peers * bytes;
  const std::string name = file.path == file.digest.hex() ? file.digest.str().substr(0, 19) : file.path;
  if (!terminal_) show("{} {} {}\n", name, human_bytes(bytes), was_there ? "already exists" : verb_ + "ed");
}

void Progress::note(const std::string& line) {
  const std::scoped_lock lock(mutex_);
  if (terminal_) erase_line();
  fmt::print(stderr, "{}\n", line);
}

void Progress::watch(const std::stop_token& stop) {
  std::condition_variable_any stopped;
  std::unique_lock lock(mutex_);
  while (!stopped.wait_for(lock, stop, kDrawEvery, [&] { return stop.stop_requested(); })) {
    const bool is_still = system_clock().monotonic() - moved_at_ >= kStill;
    if (!terminal_ && !is_still) continue;
    const auto blob = running_.empty() ? std::nullopt : std::optional(running_.begin()->first);
    lock.unlock();
    const Seen seen = look(blob ? blob->str() : "");
    lock.lock();
    const std::string waiting = "waiting for " + (seen.waits_for.empty() ? waits_for_ : seen.waits_for);
    if (terminal_) {
      const std::uint64_t ahead = blob && running_.contains(*blob) ? seen.bytes - std::min(seen.bytes, running_[*blob]) : 0;
      // Without wrapping: a second line could not be drawn over.
      erase_line();
      control_terminal(stderr, "\x1b[?7l");
      show("{}{}", bar(ahead), is_still ? ", " + waiting : peers_share(seen.from_peers));
      control_terminal(stderr, "\x1b[?7h");
    } else if (std::exchange(told_, waiting) != waiting) {
      show("{}\n", waiting);
    }
  }
}

std::string Progress::bar(std::uint64_t ahead) const {
  std::uint64_t here = done_ + ahead;
  for (const auto& [blob, bytes] : running_) here += bytes;
  const double seconds = std::max(1e-3, std::chrono::duration<double>(system_clock().monotonic() - start_).count());
  const double rate = static_cast<double>(moved_by_wire_ + ahead) / seconds;
  const double share = total_ == 0 ? 0 : std::min(1.0, static_cast<double>(here) / static_cast<double>(total_));
  const auto full = static_cast<std::size_t>(share * kBarWidth);
  const bool goes_on = rate > 0 && here < total_;
  return fmt::format("{}ing [{}{}] {:3.0f} %  {}/s{}", verb_, std::string(full, '='), std::string(kBarWidth - full, ' '), share * 100, human_bytes(rate),
                     goes_on ? ", " + human_duration(static_cast<double>(total_ - here) / rate) + " left" : "");
}

void Progress::finish() {
  watcher_ = {};
  if (terminal_) {
    erase_line();
    show("{}\n", bar(0));
  }
  const double seconds = std::max(1e-3, std::chrono::duration<double>(system_clock().monotonic() - start_).count());
  const auto bytes = static_cast<double>(moved_by_wire_);
  show("{} transferred in {}, {}/s{}\n", human_bytes(bytes), human_duration(seconds), human_bytes(bytes / seconds),
             peers_share(from_peers_.transform([&](double part) { return std::min(1.0, part / bytes); })));
}

}  // namespace kraken::tools
