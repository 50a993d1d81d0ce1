#include "src/node/tracker/agents.h"

#include <algorithm>

#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/base/human.h"
#include "src/base/printable.h"
#include "src/net/certificates.h"
#include "src/net/identity.h"

namespace kraken::tracker {
namespace {

using health::FleetAgent;

constexpr std::size_t kAbsentAfterTrim = Agents::kMost - Agents::kMost / 20;

/// It ends up in terminals and in JSON: everything else could be a terminal's command, or no text at all.
bool is_plain(char c) { return c >= ' ' && c <= '~'; }

/// Makes it bounded and printable, because agents are not trusted.
std::shared_ptr<const AgentHealth> sanitized(const AgentHealth& said, const std::string& name) {
  AgentHealth health{.uptime_s = said.uptime_s,
                     .policy = printable(said.policy.substr(0, 64)),
                     .version = printable(said.version.substr(0, 64)),
                     .zone = printable(said.zone.substr(0, 64)),
                     .peer_port = said.peer_port,
                     .cache_bytes = said.cache_bytes,
                     .last_pull_s = said.last_pull_s,
                     .last_hour = said.last_hour,
                     .can_encrypt = said.can_encrypt};
  health.traffic.pulls.add(said.traffic.pulls, {}, name);
  health.traffic.peers.add(said.traffic.peers, {}, name);
  constexpr std::size_t kAddressBytes = 100;  // several must fit into a request to another node
  for (const UnreachablePeer& peer : said.unreachable)
    if (health.unreachable.size() < AgentHealth::kUnreachableMax && peer.address.size() <= kAddressBytes &&
        std::ranges::all_of(peer.address, is_plain))
      health.unreachable.push_back(
          {peer.address, printable(peer.error.substr(0, Outcomes::kErrorBytesMax)), peer.port, peer.for_s});
  return std::make_shared<const AgentHealth>(std::move(health));
}

/// One agent must not make the sums overflow.
PullTotals plausible(PullTotals said) {
  constexpr std::uint64_t kTotalMax = std::uint64_t{1} << 44;
  said.upstream_bytes = said.direct_bytes = 0;
  return said.with({}, [](std::uint64_t total, std::uint64_t /*none*/) { return std::min(total, +kTotalMax); });
}

FleetAgent record_of(const api::Heartbeat& report, const AgentHealth* health, std::string identity) {
  FleetAgent agent;
  agent.name = report.name;
  agent.address = report.address;
  agent.port = report.port;
  agent.identity = std::move(identity);
  agent.problem = report.problem.substr(0, Agents::kProblemBytes);
  std::ranges::replace_if(agent.problem, [](char c) { return !is_plain(c); }, ' ');
  if (health == nullptr) return agent;
  agent.reports_traffic = true;
  agent.peer_port = health->peer_port;
  agent.version = health->version;
  agent.zone = health->zone;
  agent.cache_bytes = health->cache_bytes;
  agent.last_pull_s = health->last_pull_s;
  agent.uptime_s = health->uptime_s;
  agent.policy = health->policy;
  agent.can_encrypt = health->can_encrypt;
  return agent;
}

FleetAgent aged(FleetAgent agent, Duration heard) {
  agent.heard_s = in_seconds(heard);
  return agent;
}

struct HeartbeatDeps {
  Agents& agents;
  std::function<ClusterInfo(const http::RequestHead&)> info;
};

Result<api::HeartbeatReply> take_heartbeat(const HeartbeatDeps& deps, const http::RequestHead& head,
                                           const api::Heartbeat& report) {
  ClusterInfo info = deps.info(head);
  const auto identity =
      head.certificate ? net::Identity::parse(head.certificate->chain.front().identity) : std::nullopt;
  KR_TRY(const std::string policy, deps.agents.hear(report, identity ? identity->label : "", info.reply.node));
  info.reply.agents = deps.agents.size();
  if (info.policy && info.policy->version != policy) info.reply.policy = *info.policy;
  return std::move(info.reply);
}

}  // namespace

Result<std::string> Agents::hear(const api::Heartbeat& report, std::string identity, const std::string& self) {
  Key key{report.name, report.address};
  for (const std::string& word : {key.first, key.second})
    if (word.empty() || word.size() > kNameBytes || !std::ranges::all_of(word, is_plain))
      return fail(Code::kInvalidArgument, "an agent's name and address must be 1 to {} ASCII characters", kNameBytes);
  const auto health = report.health ? sanitized(*report.health, report.name) : nullptr;
  FleetAgent agent = record_of(report, health.get(), std::move(identity));

  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  if (report.leaves) {
    hear_farewell(key, report, self, now);
    return {};
  }
  if (present_.size() >= kMost && !present_.contains(key)) {
    move_silent(now);
    if (present_.size() >= kMost)
      return fail(Code::kOverloaded, "too many agents are registered on this node (limit {})", kMost);
  }
  count_pulled(report, now);
  absent_.erase(key);
  const auto [entry, is_new] = present_.try_emplace(std::move(key));
  Told& told = entry->second;
  if (is_new || told.agent.version != agent.version || told.agent.policy != agent.policy) ++revision_;
  told = {std::move(agent), now, health, true, report.pulled.has_value()};
  return told.agent.policy;
}

// A node also notes the stop of an agent that it does not know, because that agent's own node may be down.
void Agents::hear_farewell(const Key& key, const api::Heartbeat& report, const std::string& self, MonotonicTime now) {
  const bool has_moved = !report.except.empty();
  if (has_moved && report.except == self) return;
  auto known = present_.extract(key);
  if (known) count_pulled(report, now);
  if (!known) known = absent_.extract(key);
  if (known || !has_moved) ++revision_;
  if (has_moved) return;
  Told told = known ? std::move(known.mapped()) : Told{.agent = record_of(report, nullptr, "")};
  if (told.agent.last_pull_s) *told.agent.last_pull_s += static_cast<std::uint32_t>(in_seconds(now - told.at));
  told.agent.problem.clear();
  told.at = now;
  add_absent(key, std::move(told), health::agent_state::kStopped);
}

void Agents::count_pulled(const api::Heartbeat& report, MonotonicTime now) {
  if (report.pulled) hour_.add(plausible(*report.pulled), now);
}

std::vector<FleetAgent> Agents::move_silent(MonotonicTime now) {
  std::vector<FleetAgent> moved;
  for (auto entry = present_.begin(); entry != present_.end();) {
    if (now - std::max(entry->second.at, started_) <= kSilenceMax) {
      ++entry;
      continue;
    }
    auto silent = present_.extract(entry++);
    moved.push_back(aged(silent.mapped().agent, now - silent.mapped().at));
    add_absent(silent.key(), std::move(silent.mapped()), health::agent_state::kMissing);
    ++revision_;
  }
  return moved;
}

// At the limit, many go at once, so that the search is rare: stopped agents before missing ones, the oldest first.
void Agents::add_absent(const Key& key, Told told, std::string_view state) {
  if (!told.tells_pulled && told.health && told.health->last_hour.value_or(PullTotals()) != PullTotals())
    counted_since_ = clock_.monotonic();  // It takes its figures along.
  told.agent.state = state;
  absent_.insert_or_assign(key, Told{.agent = std::move(told.agent), .at = told.at});
  if (absent_.size() <= kMost) return;
  std::vector<Table::iterator> all;
  for (auto entry = absent_.begin(); entry != absent_.end(); ++entry) all.push_back(entry);
  std::ranges::sort(all, {}, [](const Table::iterator& entry) {
    return std::pair(entry->second.agent.state == health::agent_state::kMissing, entry->second.at);
  });
  all.resize(all.size() - kAbsentAfterTrim);
  for (const Table::iterator& entry : all) absent_.erase(entry);
}

std::vector<Agents::Running> Agents::list() const {
  std::vector<Running> out;
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  for (const auto& [key, told] : present_)
    if (told.is_running && now - told.at <= kSilenceMax) out.push_back({aged(told.agent, now - told.at), told.health});
  return out;
}

std::vector<FleetAgent> Agents::records() const {
  std::vector<FleetAgent> out;
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  out.reserve(present_.size() + absent_.size());
  for (const Table* const table : {&present_, &absent_})
    for (const auto& [key, told] : *table)
      if (now - told.at <= kRemembered) out.push_back(aged(told.agent, now - told.at));
  return out;
}

std::size_t Agents::size() const {
  const std::scoped_lock lock(mutex_);
  return present_.size();
}

bool Agents::is_full() const {
  const std::scoped_lock lock(mutex_);
  return absent_.size() >= kAbsentAfterTrim;
}

std::uint64_t Agents::revision() const {
  const std::scoped_lock lock(mutex_);
  return revision_;
}

void Agents::forget(const std::vector<FleetAgent>& outdated, MonotonicTime as_of) {
  const std::scoped_lock lock(mutex_);
  for (Table* const table : {&present_, &absent_}) {
    const std::size_t before = table->size();
    for (const FleetAgent& agent : outdated) {
      const auto entry = table->find({agent.name, agent.address});
      if (entry != table->end() && entry->second.at <= as_of) table->erase(entry);
    }
    std::erase_if(*table, [&](const auto& entry) { return as_of - entry.second.at > kRemembered; });
    revision_ += before - table->size();
  }
}

std::vector<FleetAgent> Agents::mark_missing() {
  const std::scoped_lock lock(mutex_);
  return move_silent(clock_.monotonic());
}

Agents::Hour Agents::last_hour(const std::function<PullTotals()>& counters) {
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  Hour hour{hour_.sample(counters(), now), now - counted_since_};
  for (const auto& [key, told] : present_) {
    if (told.tells_pulled || !told.health || !told.health->last_hour) continue;
    PullTotals own = plausible(*told.health->last_hour);
    own.served_bytes = own.peer_bytes + own.node_bytes;
    hour.totals = hour.totals + own;
    ++hour.uncounted_caches;
    hour.counted = std::min<Duration>(hour.counted, now - told.at + std::chrono::seconds(told.health->uptime_s));
  }
  return hour;
}

Memory Agents::memory() const {
  Memory memory{.at = clock_.wall(), .agents = records()};
  const std::scoped_lock lock(mutex_);
  const MonotonicTime now = clock_.monotonic();
  for (const auto& [start, totals] : hour_.minutes()) memory.minutes.push_back({in_seconds(now - start), totals});
  memory.counted_s = in_seconds(now - counted_since_);
  return memory;
}

void Agents::restore(Memory memory) {
  const double pause_s = std::max(0.0, in_seconds(clock_.wall() - memory.at));
  const std::scoped_lock lock(mutex_);
  const auto time_of = [&, now = clock_.monotonic()](double age_s) {
    const std::chrono::duration<double> age(std::clamp(age_s + pause_s, 0.0, 2 * in_seconds(kRemembered)));
    return now - std::chrono::duration_cast<Duration>(age);
  };
  for (FleetAgent& agent : memory.agents) {
    Told& told = (agent.is_absent() ? absent_ : present_)[{agent.name, agent.address}];
    told.at = time_of(agent.heard_s);
    told.agent = std::move(agent);
  }
  for (const Memory::Minute& minute : memory.minutes) hour_.add(minute.totals, time_of(minute.age_s));
  if (memory.counted_s > 0) counted_since_ = time_of(memory.counted_s);
}

void add_agents_route(http::Router& router, Agents& agents, std::function<ClusterInfo(const http::RequestHead&)> info) {
  api::Binder(router, HeartbeatDeps{agents, std::move(info)})(api::kTracker.heartbeat, take_heartbeat);
}

}  // namespace kraken::tracker
