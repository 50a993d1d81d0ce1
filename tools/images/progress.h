#pragma once
// Progress of a transfer: a bar with rate and time left on a terminal, one plain line a blob elsewhere. A thread of its own draws it, so
// that it also says what is waited for when nothing moves. Threads: any.

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "src/base/clock.h"
#include "tools/client/transfer.h"

namespace kraken::tools {

class Progress final : public client::Observer {
 public:
  /// What the other side says of a blob.
  struct Seen {
    std::uint64_t bytes = 0;           // that it has, in any order
    std::optional<double> from_peers;  // 0 to 1
    std::string waits_for;
  };
  using Look = std::function<Seen(const std::string& blob)>;

  /// `verb` is "push" or "pull". `look` is called by one thread at a time.
  explicit Progress(std::string verb, Look look = {});
  ~Progress() override;
  void add_total(std::uint64_t bytes) override;
  void step(std::string waits_for) override;
  void begin(const Digest& blob, std::uint64_t offset) override;
  void moved(const Digest& blob, std::uint64_t bytes) override;
  void done(const artifact::File& file, bool was_there) override;
  void note(const std::string& line) override;
  /// The last line.
  void finish();

 private:
  void watch(const std::stop_token& stop);
  Seen look(const std::string& blob);
  /// `ahead`: bytes that the other side has for us already.
  std::string bar(std::uint64_t ahead) const;

  const std::string verb_;
  const bool terminal_;
  const Look look_;
  std::mutex looking_;
  std::mutex mutex_;  // of what follows, and of the output
  std::map<Digest, std::uint64_t> running_;  // bytes in place
  std::string waits_for_;
  std::string told_;  // what was waited for at the last look
  std::optional<double> from_peers_;  // bytes of the blobs that are done
  std::uint64_t total_ = 0;
  std::uint64_t done_ = 0;
  std::uint64_t moved_by_wire_ = 0;
  MonotonicTime start_;
  MonotonicTime moved_at_;
  std::jthread watcher_;  // last: it uses the rest
};

}  // namespace kraken::tools
