// Tasks and peers: commands that any shard takes.

#include "src/core/manifest.h"
#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {
namespace {

// Expired peers that one batch removes at most, beside twice its own records: so the sweep keeps up with what comes in.
constexpr std::size_t kSweepRows = 16;

}  // namespace

TaskKey Applier::add_task(TaskRow row, Duration delay) {
  row.created = at_.now;
  row.revision = at_.index;
  row.failures = 0;
  row.error.clear();
  row.claim.reset();
  const TaskKey key{at_.now + delay, at_.index, ordinal_++};
  put_task(key, row);
  return key;
}

void Applier::put_task(const TaskKey& key, const TaskRow& row) {
  put(kTasks, {key}, row);
  if (key.due <= at_.now && !row.claim) tasks_due_ = true;
}

std::optional<TaskRow> Applier::task_at(const TaskKey& key, std::uint64_t revision) {
  auto row = get(kTasks, {key});
  if (!row) {
    refuse(Refusal::kNoTask);
    return std::nullopt;
  }
  out_.task_key = key;
  out_.task = row;
  out_.task->digests.clear();  // an outcome stays small
  if (row->revision == revision || mutant(Mutant::kTaskIgnoresRevision)) return row;
  refuse(Refusal::kTaskRevision);
  return std::nullopt;
}

// Most tags are put once, and need no open task. A shard without a walk row has none: its entries must write what they always did.
void Applier::plan_write_back(const Repository& repository, const TagName& tag, bool was_there) {
  std::uint64_t revision = at_.index;
  if (was_there) {
    const Key key{repository, tag};
    if (has(kOpenTasks, key)) return;
    if (has(kWalk)) {
      put(kOpenTasks, key, {});
      revision = kOpenRevision;
    }
  }
  TaskRow task;
  task.kind = TaskKind::kWriteBackTag;
  task.repository = repository;
  task.tag = tag;
  task.tag_revision = revision;
  add_task(std::move(task), Duration::zero());
}

void Applier::close(TaskRow& task) {
  if (!task.is_open()) return;
  erase(kOpenTasks, {task.repository, task.tag});
  task.tag_revision = live_tag(task.repository, task.tag).value_or(TagRow{}).revision;
}

// A reference knows its verify task, so that removing the one removes the other; and a blob the one that collects it, so that it has one alone.
// What a deleted tag named is remembered until its task ends.
void Applier::moved(const TaskRow& task, const TaskKey& from, std::optional<TaskKey> to) {
  if (task.kind == TaskKind::kCollect) {
    auto row = get(kCollections, {task.digest});
    if (!row || row->task != from) return;
    row->task = to;
    put(kCollections, {task.digest}, *row);
    return;
  }
  if (task.kind == TaskKind::kPurge) {
    const Key key{task.digest, task.target};
    return to ? put(kPurges, key, PurgeRow{*to}) : erase(kPurges, key);
  }
  if (task.kind == TaskKind::kForgetTag && !to) {
    const Key key{task.repository, task.tag};
    const auto row = get(kDeletedTags, key);
    if (row && row->revision == task.tag_revision) erase(kDeletedTags, key);  // else it was deleted again
    return;
  }
  if (task.kind != TaskKind::kVerifyRef) return;
  const Key key{task.digest, task.repository, task.manifest, task.push};
  const auto ref = get(kRefs, key);
  if (ref && ref->verify == from) put(kRefs, key, RefRow{to});
}

void Applier::on(const AddTask& command) {
  const TaskRow& task = command.task;
  if (task.target.size() > 1024 || task.digests.size() > kManifestReferencesMax + 1) return malformed("too large");
  if (task.kind == TaskKind::kVerifyRef) return malformed("verify tasks come with their reference");
  if (task.kind == TaskKind::kCollect) return malformed("collect tasks come with their blob");
  if (task.kind == TaskKind::kPurge) return malformed("a blob leaves its backend by collection alone");
  out_.task_key = add_task(task, command.delay);
}

void Applier::on(const ClaimTask& command) {
  if (command.claimant.empty() || command.claimant.size() > 255) return malformed("no claimant");
  auto row = task_at(command.task, command.revision);
  if (!row) return;
  if (row->claim && row->claim->claimant != command.claimant && row->claim->until > at_.now && !mutant(Mutant::kClaimIgnoresClaim))
    return refuse(Refusal::kTaskClaimed);
  row->claim = Claim{command.claimant, at_.now + command.lasts};
  row->revision = at_.index;
  close(*row);
  put_task(command.task, *row);
  out_.task->tag_revision = row->tag_revision;
  out_.task->claim = row->claim;
  out_.task->revision = row->revision;
}

void Applier::on(const FinishTask& command) {
  auto row = task_at(command.task, command.revision);
  if (!row) return;
  close(*row);
  erase(kTasks, {command.task});
  moved(*row, command.task, std::nullopt);
  out_.task_key.reset();
  out_.task.reset();
}

void Applier::on(const PostponeTask& command) {
  auto row = task_at(command.task, command.revision);
  if (!row) return;
  erase(kTasks, {command.task});
  close(*row);
  row->claim.reset();
  row->revision = at_.index;
  if (!command.error.empty()) {
    ++row->failures;
    row->error = command.error.substr(0, kTaskErrorBytesMax);
  }
  const TaskKey key{at_.now + command.delay, command.task.index, command.task.ordinal};
  put_task(key, *row);
  moved(*row, command.task, key);
  out_.task_key = key;
  out_.task->claim.reset();
  out_.task->revision = row->revision;
  out_.task->failures = row->failures;
  out_.task->error = row->error;
}

void Applier::on(const PeerBatch& command) {
  if (command.records.size() > kPeerRecordsMax) return malformed("too many peers");
  for (const PeerRecord& record : command.records) {
    if (record.ip.size() > 255) return malformed("an address of more than 255 characters");
  }
  for (const PeerRecord& record : command.records) {
    const Key key{record.infohash, record.peer_id};
    const PeerRow row{record.ip, record.port, record.complete, at_.now + record.lasts};
    if (record.lasts == Duration::zero())
      erase(kPeers, key);
    else
      put(kPeers, key, row);
    peers_.push_back({record.infohash, record.peer_id, row});
  }
  sweep_peers(2 * command.records.size() + kSweepRows);
}

// Looks at the next `rows_max` peers from where the last sweep stopped, and starts again behind the last one.
void Applier::sweep_peers(std::size_t rows_max) {
  auto rest = range(kPeers);
  std::string next = rest.from;
  if (const auto place = get(kPeerSweep); place && rest.contains(*place)) rest.from = *place;
  std::vector<std::string> expired;
  std::size_t seen = 0;
  readable(rows_.scan_bytes(rest, [&](std::string_view key, std::string_view value) {
    if (seen++ == rows_max) {
      next = key;
      return false;
    }
    const auto row = kPeers.decode(value);
    // Soft state: a row that does not decode is as good as expired.
    if (!row || row->expires <= at_.now) expired.emplace_back(key);
    return true;
  }));
  for (const std::string& key : expired) writes_.erase(rest.family, key);
  if (next != rest.from) put(kPeerSweep, {}, next);
}

}  // namespace kraken::metadata::state
