#include "src/node/tracker/inventory.h"

#include <algorithm>
#include <set>

#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/events.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/net/file_pool.h"

namespace kraken::tracker {
namespace {

using namespace std::chrono_literals;
using health::FleetAgent;

constexpr Duration kReviewInterval = 10s;
constexpr Duration kTotalsSavedWithin = 10s, kReportTimesSavedWithin = 5min;
constexpr Duration kSavePausePerAgent = 10ms;  // so a fleet that keeps changing costs some 30 KB of writes a second
constexpr std::uint64_t kFileBytesMax = 128 << 20;

Result<Memory> read_memory(const std::filesystem::path& path) {
  KR_TRY(const std::string text, file::read_all(path, kFileBytesMax));
  return parse_message<Memory>(text);
}

/// A rack that loses power must not push all other events out of the list.
void record_missing(const std::vector<FleetAgent>& missing) {
  constexpr std::size_t kNamedMax = 5;
  for (std::size_t i = 0; i < std::min(missing.size(), kNamedMax); ++i)
    events::record("agent_missing", missing[i].name,
                   fmt::format("no report from {} for {}", missing[i].address, human_duration(missing[i].heard_s)));
  if (missing.size() > kNamedMax)
    events::record("agent_missing", fmt::format("{} more agents", missing.size() - kNamedMax),
                   "`kraken agents --state missing` lists them");
}

}  // namespace

Inventory::Inventory(Deps deps) : deps_(std::move(deps)) {
  auto memory = read_memory(deps_.file);
  if (memory) {
    deps_.agents.restore(*std::move(memory));
  } else if (memory.error().code == Code::kNotFound) {
    saved_ = {.revision = deps_.agents.revision(), .hour = {}, .at = system_clock().monotonic()};
  } else {
    log::warn("agents.record_lost", "file={} error=\"{}\"", deps_.file.string(), memory.error().detail);
    events::record("agents_forgotten", deps_.nodes.self(),
                   fmt::format("its missing and stopped agents are no longer listed, because {} cannot be read: {}",
                               deps_.file.string(), memory.error().detail));
  }
}

void Inventory::add_workers(net::WorkerScope& scope) {
  scope.add({.name = "agents.review", .step = [this] { return review(); }, .every = kReviewInterval, .first = 1s});
  scope.add({.name = "agents.save",
             .step = [this] { return save_if_due(); },
             .pause = [this] { return 1s + kSavePausePerAgent * static_cast<Duration::rep>(saved_.agents); },
             .first = net::Worker::kAtOnce});
  scope.finish_with([this] { return save(true); });
}

void Inventory::add_route(http::Router& router) const {
  const api::Binder serve(router, std::cref(*this));
  serve(api::kStatus.agents_named,
        [](const Inventory& inventory, const health::AgentNames& names) { return inventory.records_named(names); });
}

std::vector<FleetAgent> Inventory::records() const {
  std::vector<FleetAgent> all = deps_.agents.records();
  for (FleetAgent& agent : all) agent.node = deps_.nodes.self();
  return all;
}

health::Fleet Inventory::own() const { return health::Fleet::of(records(), deps_.agents.is_full()); }

health::Fleet Inventory::records_named(const health::AgentNames& question) const {
  std::vector<FleetAgent> named = records();
  std::erase_if(named, [&](const FleetAgent& agent) { return !question.names.contains(agent.name); });
  return health::Fleet::of(std::move(named), false);
}

health::AgentCounts Inventory::counts() const {
  std::vector<FleetAgent> all = records();
  {
    const std::scoped_lock lock(mutex_);
    // An agent says to all nodes that it stops. The next complete review shows whether it belongs to another.
    const double reviewed_s = in_seconds(system_clock().monotonic() - reviewed_at_);
    std::erase_if(all, [&](const FleetAgent& agent) {
      return agent.state == health::agent_state::kStopped && agent.version.empty() && agent.heard_s < reviewed_s;
    });
    all.append_range(namesakes_);
  }
  health::AgentCounts counts;
  for (const FleetAgent& agent : health::settle(std::move(all)))
    if (agent.node == deps_.nodes.self()) ++counts[agent.state];
  return counts;
}

// The own records are taken first. A slow exchange then makes them look newer, so two nodes never both forget an agent.
net::Task<> Inventory::review() {
  const MonotonicTime now = system_clock().monotonic();
  std::vector<FleetAgent> own = records();
  health::AgentNames question;
  for (const FleetAgent& agent : own) question.names.insert(agent.name);
  peers::Responses<health::Fleet> others;
  if (!own.empty()) {
    KR_CO_TRY(others, co_await deps_.nodes.call_all(api::kStatus.agents_named({}, question),
                                                    peers::ready(health::Fleet()), {.with_leaving = true}));
  }

  std::set<std::string> held, kept;
  for (const FleetAgent& agent : own) held.insert(agent.title());
  std::vector<FleetAgent> all = health::records_of(others.values), namesakes;
  all.append_range(own);
  for (FleetAgent& agent : health::settle(std::move(all))) {
    if (agent.node == deps_.nodes.self()) kept.insert(agent.title());
    if (!held.contains(agent.title())) namesakes.push_back(std::move(agent));
  }
  std::erase_if(own, [&](const FleetAgent& agent) { return kept.contains(agent.title()); });
  deps_.agents.forget(own, now);
  {
    const std::scoped_lock lock(mutex_);
    namesakes_ = std::move(namesakes);
    if (others.errors.empty()) reviewed_at_ = now;
  }

  // A node that reaches no other may be cut off from its agents too.
  const bool is_cut_off = others.values.size() == 1 && !others.errors.empty() &&
                          std::ranges::all_of(others.errors, [](const auto& one) { return one.second.retryable(); });
  if (!is_cut_off) record_missing(deps_.agents.mark_missing());
  co_return Result<>();
}

net::Task<> Inventory::save_if_due() {
  const Duration age = system_clock().monotonic() - saved_.at;
  const bool is_due = saved_.revision != deps_.agents.revision() ||
                      (age >= kTotalsSavedWithin && saved_.hour != last_hour().totals) ||
                      (age >= kReportTimesSavedWithin && deps_.agents.size() > 0);
  Result<> saved;
  if (is_due) saved = co_await save(false);
  co_return !saved && saved.error().code == Code::kDiskFull ? Result<>() : saved;  // a full disk is reported elsewhere
}

net::Task<> Inventory::save(bool is_last) {
  Saved next{.revision = deps_.agents.revision(), .hour = last_hour().totals, .at = system_clock().monotonic()};
  KR_CO_CHECK(co_await deps_.pool.run([&] {
    Memory memory = deps_.agents.memory();
    if (!is_last) memory.counted_s = 0;  // a crash loses what comes after this
    next.agents = memory.agents.size();
    return file::replace(deps_.file, message_text(memory), 0600);
  }));
  saved_ = next;
  co_return Result<>();
}

}  // namespace kraken::tracker
