#pragma once
// The agents that report to this node, twice a minute and when they stop, and those that did so within a day. Also
// what they and this node have served in the last hour. In memory; inventory.h keeps it across restarts. Threads: any.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "src/api/messages/agent_state.h"
#include "src/api/messages/heartbeat.h"
#include "src/base/clock.h"

namespace kraken::http {
class Router;
struct RequestHead;
}  // namespace kraken::http

namespace kraken::tracker {

/// What a node remembers, as it stores it.
struct Memory {
  struct Minute {
    double age_s = 0;
    PullTotals totals{};
    void fields(this auto& s, auto each) { KR_REQUIRED(age_s, totals) }
  };
  WallTime at{};  // all ages count from then
  std::vector<health::FleetAgent> agents{};
  std::vector<Minute> minutes{};
  double counted_s = 0;  // for this long, `minutes` lacks nothing
  void fields(this auto& s, auto each) { KR_REQUIRED(at, agents, minutes, counted_s) }
};

class Agents {
 public:
  static constexpr Duration kSilenceMax = std::chrono::seconds(90);  // three reports
  static constexpr Duration kRemembered = std::chrono::hours(24);
  static constexpr std::size_t kMost = 20'000;  // that run, and as many again that are missing or stopped
  static constexpr std::size_t kNameBytes = 255;
  static constexpr std::size_t kProblemBytes = 500;  // what is beyond is cut off

  struct Running {
    health::FleetAgent agent;
    std::shared_ptr<const AgentHealth> health;  // null: it did not say
  };
  struct Hour {
    PullTotals totals;
    Duration counted;                    // for this long, nothing is lacking
    std::uint64_t uncounted_caches = 0;  // agents that do not say how many bytes they served
  };

  explicit Agents(const Clock& clock = system_clock()) : clock_(clock) {}

  /// kInvalidArgument for what no agent says; kOverloaded with kMost of them.
  /// Returns the version of the policy that the agent enforces.
  Result<std::string> hear(const api::Heartbeat& report, std::string identity = {}, const std::string& self = {});

  /// Those that this process has heard within kSilenceMax, by name and address.
  std::vector<Running> list() const;
  /// Every agent that this node remembers. Other nodes may know better; see health::settle.
  std::vector<health::FleetAgent> records() const;
  /// How many are neither missing nor stopped.
  std::size_t size() const;
  /// Whether missing or stopped agents may have been forgotten early, to keep within kMost.
  bool is_full() const;
  /// Grows with each change other than a routine report.
  std::uint64_t revision() const;

  /// Forgets these, except those that were heard after `as_of`, and all that are older than kRemembered.
  void forget(const std::vector<health::FleetAgent>& outdated, MonotonicTime as_of);
  /// Marks those as missing that have been silent for kSilenceMax of this process's life, and returns them.
  std::vector<health::FleetAgent> mark_missing();

  /// `counters` gives what this process has counted itself since its start.
  Hour last_hour(const std::function<PullTotals()>& counters);

  Memory memory() const;
  /// REQUIRES: no agent has been heard yet.
  void restore(Memory memory);

 private:
  struct Told {
    health::FleetAgent agent{};
    MonotonicTime at{};
    std::shared_ptr<const AgentHealth> health{};
    bool is_running = false;    // this process has heard it, and it is not absent
    bool tells_pulled = false;  // otherwise its own last hour counts
  };
  using Key = std::pair<std::string, std::string>;  // name and address
  using Table = std::map<Key, Told>;

  // REQUIRES: the mutex is held.
  void hear_farewell(const Key& key, const api::Heartbeat& report, const std::string& self, MonotonicTime now);
  void count_pulled(const api::Heartbeat& report, MonotonicTime now);
  std::vector<health::FleetAgent> move_silent(MonotonicTime now);
  void add_absent(const Key& key, Told told, std::string_view state);

  const Clock& clock_;
  const MonotonicTime started_ = clock_.monotonic();
  mutable std::mutex mutex_;  // guards the rest
  Table present_, absent_;
  std::uint64_t revision_ = 0;
  LastHour hour_;
  MonotonicTime counted_since_ = started_;
};

/// What a node has to tell its agents.
struct ClusterInfo {
  api::HeartbeatReply reply{};                  // without `agents` and `policy`
  std::shared_ptr<const AgentPolicy> policy{};  // sent if the agent has another; null: it may be out of date
};

/// `info` is called for each request, on any loop.
void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info);

}  // namespace kraken::tracker
