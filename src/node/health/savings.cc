#include "src/node/health/savings.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "src/base/human.h"

namespace kraken::health {
namespace {

constexpr double kHourSeconds = 3600;

void add_coverage(Savings& savings, const std::vector<NodeStatus>& nodes) {
  Strings silent, gaps;
  std::uint64_t caches = 0;
  savings.counted_s = kHourSeconds;
  for (const NodeStatus& node : nodes) {
    if (node.up) savings.counted_s = std::min(savings.counted_s, node.counted_s.value_or(node.uptime_s));
    caches += node.counted_s ? node.uncounted_caches : node.agents_known;
    if (!node.up) silent.push_back(node.label);
  }
  if (savings.counted_s < kHourSeconds)
    gaps.push_back(fmt::format("complete only for the last {}", human_duration(savings.counted_s)));
  if (!silent.empty()) gaps.push_back(fmt::format("without the share of {}", fmt::join(silent, ", ")));
  if (caches > 0) gaps.push_back(fmt::format("without the cache hits of outdated agents or nodes ({} hosts)", caches));
  savings.partial = fmt::format("{}", fmt::join(gaps, ", and "));
}

}  // namespace

// An agent also fetches what no client has read yet, as for a preheat. Its host has received that too.
Savings savings_of(const ClusterStatus& status) {
  const PullTotals& hour = status.last_hour;
  const std::uint64_t fetched = hour.peer_bytes + hour.node_bytes;
  const std::uint64_t through_nodes = hour.node_bytes + hour.direct_bytes;
  Savings savings{.received_bytes = std::max(hour.served_bytes, fetched) + hour.direct_bytes,
                  .cache_bytes = hour.served_bytes - std::min(hour.served_bytes, fetched),
                  .peer_bytes = hour.peer_bytes,
                  .upstream_bytes = std::min(hour.upstream_bytes, through_nodes)};
  savings.node_bytes = through_nodes - savings.upstream_bytes;
  if (!status.backends.empty() || hour.upstream_bytes > 0)
    savings.spared_bytes = savings.received_bytes - std::min(savings.received_bytes, hour.upstream_bytes);
  add_coverage(savings, status.nodes);
  return savings;
}

}  // namespace kraken::health
