#include "src/agent/cluster/node_health.h"

namespace kraken::agent {

NodeHealth::Record NodeHealth::find(const Key& key) const {
  const auto found = records_.find(key);
  return found == records_.end() ? Record() : found->second;
}

NodeHealth::Record& NodeHealth::find_or_add(const Key& key, MonotonicTime now) {
  std::erase_if(records_, [now](const auto& entry) {
    return std::max(entry.second.heard, entry.second.until) + kDemotion.max < now;
  });
  return records_[key];
}

void NodeHealth::sent(MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  ++attempts_;
  if (!silent_since_) silent_since_ = now;
}

void NodeHealth::ended() {
  const std::scoped_lock lock(mutex_);
  if (--attempts_ == 0) silent_since_.reset();
}

void NodeHealth::waiting(MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  if (!silent_since_ && attempts_ > 0) silent_since_ = now;
}

void NodeHealth::responded(const Node& node, std::optional<Duration> latency, MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  records_.erase({node.host, 0});
  Record& record = find_or_add({node.host, node.port}, now);
  const Duration before = record.heard + kDownAfter > now
                              ? record.latency
                              : latency.value_or(heard_ + kDownAfter > now ? latency_ : Duration());
  record = {.latency = (before + latency.value_or(before)) / 2, .heard = now};
  latency_ = record.latency;
  heard_ = now;
  silent_since_.reset();
  hedges_ += 0.1;
}

void NodeHealth::demote(const Node& node, State to, MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  Record& record = find_or_add({node.host, node.port}, now);
  record.state = to;
  if (now >= record.until) record.until = now + kDemotion.after(++record.demotions);
  records_[{node.host, 0}] = {.state = to, .until = record.until};
}

NodeHealth::State NodeHealth::state(const Node& node, MonotonicTime now) const {
  const std::scoped_lock lock(mutex_);
  if (const Record record = find({node.host, node.port}); now < record.until) return record.state;
  return now < find({node.host, 0}).until ? State::kDoubtful : State::kUp;
}

bool NodeHealth::is_host_down(const Node& node, MonotonicTime now) const {
  const std::scoped_lock lock(mutex_);
  const Record host = find({node.host, 0});
  return host.state == State::kDown && now < host.until;
}

Duration NodeHealth::late_after(const Node& node, MonotonicTime now) const {
  const std::scoped_lock lock(mutex_);
  const Record record = find({node.host, node.port});
  if (heard_ + kDownAfter <= now) return {};
  return 3 * (record.heard + kDownAfter > now ? record.latency : latency_);
}

Duration NodeHealth::silence(MonotonicTime now) const {
  const std::scoped_lock lock(mutex_);
  return now - silent_since_.value_or(now);
}

bool NodeHealth::suggests_outage(MonotonicTime now) const {
  const Node any{};  // has no latency of its own
  return silence(now) >= std::clamp(late_after(any, now), kPeersAfter, kStuckAfter);
}

MonotonicTime NodeHealth::heard() const {
  const std::scoped_lock lock(mutex_);
  return heard_;
}

MonotonicTime NodeHealth::heard(const Node& node) const {
  const std::scoped_lock lock(mutex_);
  return find({node.host, node.port}).heard;
}

bool NodeHealth::take_hedge(MonotonicTime now) {
  const std::scoped_lock lock(mutex_);
  const std::chrono::duration<double> passed = now - std::exchange(hedges_counted_, now);
  hedges_ = std::min(hedges_ + passed / kStuckAfter, kHedgesMax);
  if (hedges_ < 1) return false;
  --hedges_;
  return true;
}

}  // namespace kraken::agent
