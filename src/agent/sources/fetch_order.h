#pragma once
// When the nodes should begin to fetch each large layer of a cold image. Fetches that share the upstream's link all end
// late, and a runtime unpacks nothing before the first. So a layer waits until those before it have almost arrived.
// That only pays if the link is the limit, which one early start finds out. Pure. Threads: one owner.

#include <optional>
#include <vector>

#include "src/base/clock.h"

namespace kraken::agent {

class FetchOrder {
 public:
  /// A smaller layer takes little of the link, and never waits.
  static constexpr std::uint64_t kLayerBytesMin = 1 << 20;

  /// Layers are numbered by their place in `sizes`, which is the order of unpacking.
  explicit FetchOrder(const std::vector<std::uint64_t>& sizes);

  /// Somebody wants the layer. If `cannot_wait`, it starts whatever the others do. Returns whether it has started.
  bool try_start(MonotonicTime now, std::size_t layer, bool cannot_wait = false);
  /// A node has so many bytes of a layer that has started.
  void arrived(MonotonicTime now, std::size_t layer, std::uint64_t bytes);
  /// Nobody wants the layer any more.
  void end(MonotonicTime now, std::size_t layer);
  /// No layer waits from now on.
  void give_up() { is_ordered_ = false; }

 private:
  enum class State : std::uint8_t { kUnwanted, kWaiting, kOpening, kArriving, kEnded };
  struct Layer {
    std::uint64_t left = 0;
    std::uint64_t size = 0;
    State state = State::kUnwanted;
    MonotonicTime started{};
  };
  /// A time in which the same layers were arriving.
  struct Period {
    MonotonicTime began{};
    std::uint64_t bytes = 0;
  };

  bool is_due(MonotonicTime now, std::size_t layer) const;
  bool may_gain_from_another(MonotonicTime now) const;
  void judge(MonotonicTime now);
  bool is_parallel_faster() const;
  double rate(MonotonicTime now) const;
  std::size_t count(State state) const;

  std::vector<Layer> layers_;
  std::optional<MonotonicTime> first_wanted_;
  Period period_;
  double last_rate_ = 0;   // in bytes per second, of the last whole period
  double alone_rate_ = 0;  // the best of one layer by itself
  Duration latency_{};     // the longest from a start to the first bytes
  bool is_link_full_ = false;
  bool is_ordered_ = true;
};

}  // namespace kraken::agent
