#include "src/node/servers/admin/cluster/repair_jobs.h"

#include "src/api/admin.h"
#include "src/api/messages/backup.h"
#include "src/base/json_fields.h"
#include "src/node/peers/nodes.h"

namespace kraken::admin {
namespace {

constexpr Duration kRepairPoll = std::chrono::milliseconds(300);
constexpr Duration kScrubPoll = std::chrono::seconds(1);

/// One node's share of a scrub.
struct NodeScrub {
  std::string label;
  health::HashingStatus last{};
  double uptime_s = 0;
  MonotonicTime heard = system_clock().monotonic();
  int idle_polls = 0;  // the first may come before the node has begun

  net::Task<health::HashingStatus> read(const health::StatusDeps& cluster) {
    KR_CO_TRY(const auto node, co_await cluster.nodes->call(label, api::kStatus.node()));
    if (!node.repair.hashing) co_return fail(Code::kProtocol, "its status lacks the progress of the scrub");
    if (std::exchange(uptime_s, node.uptime_s) > node.uptime_s) last = {};  // it resumes, but counts from zero
    heard = system_clock().monotonic();
    co_return *node.repair.hashing;
  }

  net::Task<> start(const health::StatusDeps& cluster) {
    KR_CO_TRY(last, co_await read(cluster));
    KR_CO_CHECK(co_await cluster.nodes->call(label, api::kRepair.scrub_node()));
    co_return Result<>();
  }

  net::Task<> poll(const health::StatusDeps& cluster, backup::ScrubResult& sum) {
    const auto now = co_await read(cluster);
    if (!now && system_clock().monotonic() - heard < kRepairPatience) co_return Result<>();
    if (!now) co_return std::unexpected(now.error().within("the scrub of " + label).as(Code::kUnavailable));
    sum.files += now->files - std::min(now->files, last.files);
    sum.corrupt_copies += now->corrupt - std::min(now->corrupt, last.corrupt);
    sum.unreadable += now->unreadable - std::min(now->unreadable, last.unreadable);
    last = *now;
    idle_polls = now->running ? 0 : idle_polls + 1;
    co_return Result<>();
  }
};

net::Task<backup::ScrubResult> scrub_nodes(SharedRepairDeps deps, jobs::Run& run) {
  const health::StatusDeps& cluster = *deps->cluster;
  backup::ScrubResult result;
  std::vector<NodeScrub> running;
  Strings failures;
  for (const peers::Member& member : cluster.nodes->members()) {
    result.nodes += member.leaves ? 0 : 1;
    if (member.leaves || run.record.dry_run) continue;
    const auto started = co_await running.emplace_back(member.label).start(cluster);
    if (!started) failures.push_back(fmt::format("{} ({})", member.label, started.error().detail));
  }
  if (!failures.empty())
    co_return fail(Code::kUnavailable, "the scrub has started on all nodes except {}", fmt::join(failures, ", "));
  for (run.record.phase = "hashing files"; !running.empty();) {
    KR_CO_CHECK(co_await net::sleep_for(kScrubPoll));
    for (NodeScrub& node : running) KR_CO_CHECK(co_await node.poll(cluster, result));
    std::erase_if(running, [](const NodeScrub& node) { return node.idle_polls >= 2; });
    run.record.done = result.files;
    KR_CO_CHECK(co_await run.emit(
        json_fields::encode(backup::Event{.event = "progress", .text = run.record.phase, .done = result.files})));
  }
  run.record.counts = {{"files", result.files}, {"corrupt_copies", result.corrupt_copies}};
  if (result.corrupt_copies > 0) KR_CO_CHECK(co_await repair_job(deps, "", kRepairPatience, run));
  if (result.unreadable > 0)
    co_return fail(Code::kCorrupt, "{} files or directories are unreadable; the nodes log them as blobs.scrub_skipped",
                   result.unreadable);
  co_return result;
}

}  // namespace

net::Task<> repair_job(SharedRepairDeps deps, std::string origin, Duration patience, jobs::Run& run) {
  run.record.phase = "shards";
  // A shard may have passed before a node reported its missing files, so the second pass decides.
  for (const bool checks_files : {true, false}) {
    KR_CO_TRY(const RepairStart start, co_await start_repair(deps, checks_files));
    RepairProgress last;
    last.cursor = start.cursor;
    for (MonotonicTime moved = system_clock().monotonic(); !last.satisfied;) {
      KR_CO_CHECK(co_await net::sleep_for(kRepairPoll));
      KR_CO_CHECK(run.check());
      KR_CO_TRY(RepairProgress progress, co_await repair_progress(deps, last.cursor, origin));
      const MonotonicTime now = system_clock().monotonic();
      if (progress.has_moved_since(last)) moved = now;
      last = std::move(progress);
      run.record.done = last.shards.satisfied;
      run.record.total = last.shards.total;
      if (!last.satisfied && now - moved > patience)
        co_return fail(last.without_copy > 0 ? Code::kCorrupt : Code::kUnavailable, "{}", last.why);
    }
  }
  co_return Result<>();
}

net::Task<> scrub_job(SharedRepairDeps deps, jobs::Run& run) {
  const auto result = co_await scrub_nodes(deps, run);
  const auto encoded =
      result ? Result<json_fields::Json>(json_fields::encode(*result)) : std::unexpected(result.error());
  run.set_result(backup::last_event("scrub", deps->cluster->self, run.record.dry_run, encoded));
  KR_CO_CHECK(result);
  co_return Result<>();
}

}  // namespace kraken::admin
