// What nothing needs any more goes (docs/design/blob-lifecycle.md, "Collection"). Nobody searches for it: the entry
// after which a blob may be needed by nothing adds a task, whose key stands beside the blob's row, so that a blob has
// one at most. A blob that came by Arrive has no such row, and no task but for its delete by name, until the
// shard's walk has come to blobs.

#include <algorithm>

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {

bool Applier::is_watched(const Digest& digest) const {
  if (get(kCollections, {digest})) return true;
  const auto walk = get(kWalk);
  return walk && walk->may_collect();
}

// Erases only what is there: an entry for a blob without such a row must write what it always did.
void Applier::forget_collection(const Digest& digest) {
  const auto row = get(kCollections, {digest});
  if (!row) return;
  if (row->task) erase(kTasks, {*row->task});
  erase(kCollections, {digest});
}

void Applier::plan_collection(const Digest& digest, Duration delay, bool is_kept) {
  // A blob without a collection row is every repository's until the walk comes to it. It stays so with the row.
  if (!is_watched(digest) && blob(digest).value_or(BlobRow{}).readable()) take_in(digest, Repository());
  forget_collection(digest);
  TaskRow task;
  task.kind = TaskKind::kCollect;
  task.digest = digest;
  const CollectionRow row{.task = add_task(std::move(task), delay), .is_kept = is_kept};
  put(kCollections, {digest}, row);
}

void Applier::plan_purge(const Digest& digest, const std::string& backend) {
  TaskRow task;
  task.kind = TaskKind::kPurge;
  task.digest = digest;
  task.target = backend;
  const PurgeRow row{add_task(std::move(task), Duration::zero())};
  put(kPurges, {digest, backend}, row);
}

std::optional<Duration> Applier::collect(const Digest& digest, Duration grace, bool is_kept) {
  auto row = blob(digest);
  if (!row) return std::nullopt;
  std::optional<Duration> marked_until;
  for (const PushId& push : last_parts(range(kMarks, digest))) {
    const auto mark = get(kMarks, {digest, push});
    if (mark && mark->deadline > at_.now)
      marked_until = std::max(marked_until.value_or(Duration::zero()), mark->deadline);
    else
      erase(kMarks, {digest, push});
  }
  if (marked_until && mutant(Mutant::kMarkEndsTask)) return std::nullopt;
  if (marked_until && rules_.collect_spares_marked && !mutant(Mutant::kCollectsMarked)) return marked_until;
  // The last reference that goes adds a task again.
  if (rules_.delete_spares_others && has_refs(digest) && !mutant(Mutant::kCollectsNeeded)) return std::nullopt;

  if (row->state == BlobState::kArriving) {  // nobody ended the push
    erase_blob(digest);
    return std::nullopt;
  }
  if (is_kept) return std::nullopt;
  if (row->state == BlobState::kLive && !mutant(Mutant::kCollectsAtOnce)) {
    row->state = BlobState::kCondemned;
    row->condemned_at = at_.now;
    put_blob(digest, *std::move(row));
    if (mutant(Mutant::kCondemnedForgotten)) return std::nullopt;
    return at_.now + grace;
  }
  const Duration ends =
      row->condemned_at.value_or(at_.now) + (mutant(Mutant::kCollectsAtOnce) ? Duration::zero() : grace);
  if (rules_.second_grace && at_.now < ends) return ends;
  erase_blob(digest);
  return std::nullopt;
}

void Applier::on(const Unref& command) { unref(command.digest, command.ref, command.hold, command.is_charged); }

void Applier::on(const Collect& command) {
  auto task = task_at(command.task, command.revision);
  if (!task) return;
  if (task->kind != TaskKind::kCollect || task->digest != command.digest) return malformed("another task");
  out_.blob = blob(command.digest);
  const std::vector<std::string> backends = out_.blob ? out_.blob->backends : std::vector<std::string>();
  const bool is_kept = get(kCollections, {command.digest}).value_or(CollectionRow{}).is_kept;
  const auto next = collect(command.digest, command.grace, is_kept);
  out_.task_key.reset();
  out_.task.reset();
  erase(kTasks, {command.task});
  const auto watch = [&](std::optional<TaskKey> next_task) {
    put(kCollections, {command.digest}, CollectionRow{.task = next_task, .is_kept = is_kept});
  };
  if (!next) {
    if (out_.blob) return watch(std::nullopt);
    for (const std::string& backend : backends)
      if (std::ranges::contains(command.purge, backend)) plan_purge(command.digest, backend);
    return;
  }
  task->revision = at_.index;
  task->claim.reset();
  out_.task_key = TaskKey{*next, command.task.index, command.task.ordinal};
  put_task(*out_.task_key, *task);
  watch(out_.task_key);
}

void Applier::shorten_marks(const Digest& digest, Duration hold) {
  for (const PushId& push : last_parts(range(kMarks, digest))) {
    const auto mark = get(kMarks, {digest, push});
    if (mark && mark->deadline > at_.now + hold) put(kMarks, {digest, push}, MarkRow{at_.now + hold});
  }
}

void Applier::on(const ShortenHold& command) {
  const auto row = blob(command.digest);
  const auto watch = get(kCollections, {command.digest});
  if (!row || !watch || !watch->task) return refuse(Refusal::kNoRecord);
  if (row->state != BlobState::kLive || watch->is_kept) return refuse(Refusal::kWrongState);
  if (has_refs(command.digest)) return refuse(Refusal::kReferenced);
  shorten_marks(command.digest, command.hold);
  if (watch->task->due > at_.now + command.hold) plan_collection(command.digest, command.hold);
}

void Applier::on(const Enlist& command) {
  if (command.digests.size() > kEnlistMax) return malformed("too many blobs");
  for (const Digest& digest : command.digests) {
    if (!blob(digest) || get(kCollections, {digest}) || has_refs(digest)) continue;
    // The marks of such a blob last a day, whatever the hold. They get no more time than a new push's.
    shorten_marks(digest, command.hold);
    take_in(digest, Repository());  // nothing says whose it is, and some may pull it by its digest until it goes
    plan_collection(digest, command.hold);
    ++out_.removed;
  }
  const auto walk = get(kWalk);
  if (!walk || *walk < command.walked) put(kWalk, {}, command.walked);
}

}  // namespace kraken::metadata::state
