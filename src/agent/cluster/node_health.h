#pragma once
// The one place where an agent judges the nodes, from what its requests observed. No I/O and no clock. Threads: any.
//
// Latency never makes the cluster count as down. Only silence does: the time for which requests have waited without
// any response from any node.

#include <map>
#include <mutex>
#include <optional>

#include "src/base/backoff.h"
#include "src/net/dial.h"

namespace kraken::agent {

class NodeHealth {
 public:
  // What happens as the silence grows.
  static constexpr Duration kFallBackAfter = std::chrono::milliseconds(900);  // cached answers are served
  static constexpr Duration kPeersAfter = std::chrono::milliseconds(1500);    // known peers are asked as well
  static constexpr Duration kProbeAfter = std::chrono::seconds(3);            // a request goes out that no node queues
  static constexpr Duration kStuckAfter = std::chrono::seconds(5);            // optional requests end
  static constexpr Duration kDownAfter = std::chrono::seconds(13);            // all requests end

  /// Of one port of a node, best first.
  enum class State : std::uint8_t {
    kUp,
    kDoubtful,  // another port of its host is slow or down
    kSlow,      // a later request to another node has overtaken one that it still owes
    kDown,
  };
  using Node = net::HostPort;

  /// Each attempt is `sent` once, and has `ended` once.
  void sent(MonotonicTime now);
  void ended();
  /// A request is still waiting.
  void waiting(MonotonicTime now);
  /// With any status. No latency: the node may have held the request on purpose.
  void responded(const Node& node, std::optional<Duration> latency, MonotonicTime now);
  /// It stays so until it responds, or a backoff has passed.
  void demote(const Node& node, State to, MonotonicTime now);

  State state(const Node& node, MonotonicTime now) const;
  /// Whether a port of its host is down, and none has responded since.
  bool is_host_down(const Node& node, MonotonicTime now) const;
  /// A multiple of its recent latency, or else of another node's. Zero if none is known.
  Duration late_after(const Node& node, MonotonicTime now) const;
  Duration silence(MonotonicTime now) const;
  /// Whether to request blobs from peers as well. Each such peer probes the nodes, which would deepen an overload. So
  /// the silence must also be long for the nodes' recent latency.
  bool suggests_outage(MonotonicTime now) const;
  /// The last response of any node, or of one. MonotonicTime::min(): there was none.
  MonotonicTime heard() const;
  MonotonicTime heard(const Node& node) const;

  /// Hedges are limited to a few at once, a tenth of the responses, and one per kStuckAfter.
  bool take_hedge(MonotonicTime now);

 private:
  static constexpr Backoff kDemotion{std::chrono::seconds(5), std::chrono::minutes(1)};
  static constexpr double kHedgesMax = 4;

  struct Record {
    State state = State::kUp;
    MonotonicTime until{};  // of that state
    std::uint32_t demotions = 0;
    Duration latency{};
    MonotonicTime heard = MonotonicTime::min();
  };
  using Key = std::pair<std::string, std::uint16_t>;  // port 0: the host

  Record find(const Key& key) const;
  Record& find_or_add(const Key& key, MonotonicTime now);

  mutable std::mutex mutex_;
  std::map<Key, Record> records_;
  std::size_t attempts_ = 0;
  std::optional<MonotonicTime> silent_since_;
  MonotonicTime heard_ = MonotonicTime::min();
  Duration latency_{};  // of the node that responded last
  double hedges_ = kHedgesMax;
  MonotonicTime hedges_counted_{};
};

}  // namespace kraken::agent
