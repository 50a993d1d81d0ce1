#include "src/node/servers/admin/cluster/repair.h"

#include <algorithm>
#include <map>
#include <set>

#include "http/request_info.h"
#include "src/node/peers/nodes.h"
#include "src/node/health/node_status.h"
#include "src/node/servers/admin/cluster/repair_jobs.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/node/health/repair_status.h"
#include "src/node/blobs/upkeep/scrubber.h"
#include "src/node/jobs/routes.h"
#include "src/net/deadline.h"
#include "src/node/upkeep/repair.h"

namespace kraken::admin {
namespace {

using Shared = SharedRepairDeps;

constexpr std::size_t kEventsMax = 1000;   // of one node in one answer
constexpr std::size_t kStepsMax = 10'000;

/// Where one node stands for a caller: the request's number there, and the last event that was told.
struct Place {
  std::uint64_t request = 0;
  std::uint64_t event = 0;
};
using Cursor = std::map<std::string, Place>;

std::uint64_t number(std::string_view text) { return parse_number<std::uint64_t>(text).value_or(0); }

std::string text_of(const Cursor& cursor) {
  std::string out;
  for (const auto& [label, place] : cursor) out += fmt::format("{}{}={}.{}", out.empty() ? "" : ",", label, place.request, place.event);
  return out;
}

Cursor cursor_of(std::string_view text) {
  Cursor cursor;
  for (const std::string_view one : split(text, ',')) {
    const std::size_t equals = one.rfind('=');
    const std::size_t dot = one.rfind('.');
    if (equals == std::string_view::npos || dot == std::string_view::npos || dot < equals) continue;
    cursor[std::string(one.substr(0, equals))] = {number(one.substr(equals + 1, dot - equals - 1)), number(one.substr(dot + 1))};
  }
  return cursor;
}

net::Task<NodeRepairStart> node_begin(Shared deps, api::Repair::NodeStart start) {
  if (start.files) deps->scrubber->now();
  const std::uint64_t request = deps->repair->request();
  co_return NodeRepairStart{deps->cluster->self, deps->repair->status().epoch, request};
}

net::Task<NodeRepairProgress> node_progress(Shared deps, api::Repair::Progress from) {
  KR_CO_TRY(const upkeep::RepairProgress at, co_await deps->repair->progress(from.request, from.after, from.origin, kEventsMax));
  NodeRepairProgress out{health::work_of(at.status), deps->cluster->self, at.next};
  for (const upkeep::RepairEvent& event : at.events) out.events.push_back({event.origin, event.digest.hex(), event.deleted ? "deleted" : "repaired", event.error});
  for (const metadata::ShardId shard : at.led) out.led.insert(shard.value());
  for (const metadata::ShardId shard : at.pending) out.pending.insert(shard.value());
  const blobs::ScrubberStatus scrub = deps->scrubber->status();
  out.ring = ring_status(*deps->cluster);
  out.checks_files = scrub.is_requested;
  out.checked_records = scrub.records;
  co_return out;
}

net::Task<RepairPlan> node_plan(Shared deps, api::Repair::Start of) {
  KR_CO_TRY(const auto steps, co_await deps->repair->preview(of.origin, kStepsMax));
  RepairPlan plan{.more = steps.size() >= kStepsMax};
  for (const upkeep::RepairStep& step : steps) {
    const char* what = step.kind == upkeep::RepairStep::Kind::kCopy ? "copy" : step.kind == upkeep::RepairStep::Kind::kLetGo ? "delete" : "forget";
    plan.steps.push_back({step.digest.hex(), step.origin, what, step.bytes});
  }
  co_return plan;
}

net::Task<RepairStart> cluster_begin(Shared deps, bool checks_files) {
  KR_CO_TRY(const auto answers, co_await deps->cluster->nodes->call_all(api::kRepair.start_node({checks_files}), node_begin(deps, {checks_files})));
  RepairStart out;
  Cursor cursor;
  for (const NodeRepairStart& node : answers.values) {
    cursor[node.label] = {node.request, 0};
    out.epoch = std::max(out.epoch, node.epoch);
  }
  for (const auto& [label, error] : answers.errors) out.unreachable[label] = error.detail;
  out.cursor = text_of(cursor);
  co_return out;
}

/// What remains although the blobs match the current ring; empty: nothing.
std::string unfinished_on_nodes(const std::vector<NodeRepairProgress>& nodes) {
  for (const NodeRepairProgress& node : nodes)
    if (!node.ring.waits_for.empty()) return node.ring.waits_for;
  for (const NodeRepairProgress& node : nodes) {
    if (!node.ring.changes.empty()) return fmt::format("{}: {}", node.label, node.ring.pending_change());
    if (node.ring.epoch == 0) return fmt::format("{0} is not a member; if it lost its disk, run `kraken repair replace {0}`", node.label);
    if (!node.ring.settled || node.ring.filling) return "shards are still moving";
    if (node.checks_files) return node.label + " is checking its files";
  }
  return {};
}

/// Why it is not done; empty: it is.
std::string unfinished(const peers::Responses<NodeRepairProgress>& answers, const RepairProgress& all, std::size_t led, std::size_t pending) {
  for (const NodeRepairProgress& node : answers.values)
    if (node.epoch != all.epoch) return fmt::format("{} works with ring {} and not yet with ring {}", node.label, node.epoch, all.epoch);
  std::string silent;
  for (const auto& [label, error] : answers.errors) silent += (silent.empty() ? "; silent: " : ", ") + label;
  if (led < all.shards.total) return fmt::format("{} of {} shards have no leader that answers{}", all.shards.total - led, all.shards.total, silent);
  if (pending == 0) return unfinished_on_nodes(answers.values);
  if (all.without_copy > 0 && all.copies_left == 0) return fmt::format("{} blobs have no good copy anywhere that answers: run `kraken repair images`", all.without_copy);
  if (!all.waits_for.empty() && all.copies_left == 0) return fmt::format("no answer from {}", fmt::join(all.waits_for, ", "));
  return fmt::format("{} shards are being walked; {} copies to make, {} to delete", pending, all.copies_left, all.let_go_left);
}

net::Task<RepairProgress> cluster_progress(Shared deps, Cursor cursor, std::string origin) {
  const auto place_of = [&](const std::string& label) { return api::Repair::Progress{origin, {}, cursor[label].request, cursor[label].event}; };
  peers::Broadcast broadcast;
  for (const auto& [label, from] : cursor) broadcast.instead.emplace(label, api::kRepair.node_progress(place_of(label)));
  KR_CO_TRY(auto answers, co_await deps->cluster->nodes->call_all(api::kRepair.node_progress({origin}), node_progress(deps, place_of(deps->cluster->self)), broadcast));
  // A node that was removed from the ring may be asked, but no longer learns of new rings.
  for (const peers::Member& member : deps->cluster->nodes->members())
    if (member.leaves) std::erase_if(answers.values, [&](const NodeRepairProgress& node) { return node.label == member.label; });
  RepairProgress all;
  std::set<std::uint64_t> led, pending;
  for (NodeRepairProgress& node : answers.values) {
    cursor[node.label].event = node.next;
    all.add(node);
    all.steps += node.checked_records + node.ring.satisfied + node.ring.here;
    std::ranges::move(node.events, std::back_inserter(all.events));
    led.merge(node.led);
    pending.merge(node.pending);
  }
  all.cursor = text_of(cursor);
  all.shards = {deps->shards, led.size() - std::min(led.size(), pending.size())};
  all.why = unfinished(answers, all, led.size(), pending.size());
  if (all.why.empty() && answers.errors.contains(origin)) all.why = "no answer from " + origin;
  all.satisfied = all.why.empty();
  co_return all;
}

net::Task<RepairPlan> cluster_plan(Shared deps, api::Repair::Start of) {
  KR_CO_TRY(auto answers, co_await deps->cluster->nodes->call_all(api::kRepair.node_plan(of), node_plan(deps, of)));
  RepairPlan all{.more = !answers.errors.empty()};
  for (RepairPlan& node : answers.values) {
    std::ranges::move(node.steps, std::back_inserter(all.steps));
    all.more = all.more || node.more;
  }
  co_return all;
}

/// On the runner's loop. Requests for the same blobs share a job. The cursor carries its ID, so that a client which polls waits for the job.
net::Task<RepairStart> begin_job(Shared deps, jobs::Record record, Duration patience) {
  KR_CO_TRY(RepairStart start, co_await cluster_begin(deps, deps->runner->active(record.kind, record.subject) != nullptr));
  auto run = deps->runner->active(record.kind, record.subject);
  if (!run) {
    KR_CO_TRY(run, co_await deps->runner->submit(record, std::bind_front(repair_job, deps, record.subject, patience)));
  }
  start.job = run->record.id;
  start.cursor = start.job + "," + start.cursor;
  co_return start;
}

/// On the runner's loop. Without the job, as after a restart, the nodes' own reports decide.
net::Task<RepairProgress> job_progress(Shared deps, std::string cursor, std::string origin) {
  const auto run = co_await deps->runner->find(cursor.substr(0, cursor.find(',')));
  KR_CO_TRY(RepairProgress progress, co_await repair_progress(deps, cursor, std::move(origin)));
  if (!run) co_return progress;
  const jobs::Record& job = (*run)->record;
  if (job.state == jobs::State::kCancelled) co_return fail(Code::kConflict, "the job was cancelled; the nodes go on repairing in the background");
  if (job.is_active() && std::exchange(progress.satisfied, false)) progress.why = "the nodes are confirming the result";
  progress.cursor = job.id + "," + progress.cursor;
  progress.steps += job.done;
  co_return progress;
}

net::Task<RepairStart> begin(Shared deps, const http::RequestHead& head, api::Repair::Start start) {
  const std::chrono::seconds patience(static_cast<std::uint32_t>(start.patience));
  const jobs::Record record{.kind = "repair", .subject = start.origin.substr(0, 256), .by = http::actor_of(head)};
  return net::on(deps->runner->executor(), begin_job(deps, record, std::max(patience, kRepairPatience)));
}

net::Task<void> begin_scrub(Shared deps, http::Exchange& exchange, api::Repair::Scrub request) {
  return jobs::serve(exchange, *deps->runner, {.kind = "scrub", .dry_run = request.dry_run}, std::bind_front(scrub_job, deps));
}

net::Task<RepairProgress> show(Shared deps, api::Repair::Progress of) { return net::on(deps->runner->executor(), job_progress(deps, of.cursor, of.origin)); }

}  // namespace

net::Task<RepairStart> start_repair(Shared deps, bool checks_files) { return cluster_begin(std::move(deps), checks_files); }

net::Task<RepairProgress> repair_progress(Shared deps, std::string_view cursor, std::string origin) {
  return cluster_progress(std::move(deps), cursor_of(cursor), std::move(origin));
}

void add_repair_routes(http::Router& router, RepairDeps deps) {
  const api::Binder serve(router, std::make_shared<const RepairDeps>(std::move(deps)));
  serve(api::kRepair.scrub, begin_scrub);
  serve(api::kRepair.start, begin);
  serve(api::kRepair.start_node, node_begin);
  serve(api::kRepair.progress, show);
  serve(api::kRepair.node_progress, node_progress);
  serve(api::kRepair.plan, cluster_plan);
  serve(api::kRepair.node_plan, node_plan);
}

}  // namespace kraken::admin
