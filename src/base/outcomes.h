#pragma once
// What became of the last minute's requests, and whether they keep failing. Only results count, never durations.
// docs/reference/problems.md gives the rules. Threads: any.

#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "src/base/clock.h"
#include "src/base/message.h"

namespace kraken {

/// Of one host, or of several added up. Ages are in seconds, so that the hosts' clocks need not agree.
struct Outcomes {
  static constexpr std::uint32_t kWindowSeconds = 60;
  static constexpr std::size_t kErrorBytesMax = 300;

  std::uint64_t ok = 0;  // on a host with failures: since the first of them
  std::uint64_t failed = 0;
  std::set<std::uint32_t> failure_ages{};
  std::optional<std::uint32_t> success_age{};     // of the latest
  std::map<std::string, std::uint64_t> errors{};  // an example of each common kind, and how often that kind occurred
  std::set<std::string> hosts{};                  // a few of those with failures
  void fields(this auto& s, auto each) { KR_REQUIRED(ok, failed) KR_SPARSE(failure_ages, success_age, errors, hosts) }

  /// `other` was measured `age` ago. The result is of bounded size, whatever `other` holds.
  void add(const Outcomes& other, Duration age = {}, const std::string& host = {});
  bool are_failures_rare() const { return failed * 100 < ok + failed; }
  bool keeps_failing() const;
  std::string commonest_error() const;
};

class OutcomeWindow {
 public:
  explicit OutcomeWindow(const Clock& clock = system_clock()) : clock_(clock) {}
  void succeeded();
  void failed(std::string_view error);
  Outcomes recent() const;

 private:
  Outcomes& current();
  const Clock& clock_;
  mutable std::mutex mutex_;
  std::deque<std::pair<std::chrono::seconds, Outcomes>> seconds_;  // oldest first
};

struct Traffic {
  Outcomes pulls{}, pushes{};
  Outcomes peers{};  // agents' handshakes with other agents
  void fields(this auto& s, auto each) { KR_REQUIRED(pulls, pushes, peers) }
  void add(const Traffic& other, Duration age = {}, const std::string& host = {});
};

}  // namespace kraken
