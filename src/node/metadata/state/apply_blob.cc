// The commands of the digest's shard: lifecycle §2, first table. Each handler checks every precondition before its
// first write, since an overlay has no way back.

#include <algorithm>

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/members.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {
namespace {

std::size_t good_holders(const BlobRow& row) {
  return static_cast<std::size_t>(std::ranges::count_if(row.holders, [](const Holder& h) { return !h.suspect; }));
}

bool good_holder_other_than(const BlobRow& row, const StoreId& store) {
  return std::ranges::any_of(row.holders, [&](const Holder& h) { return !h.suspect && h.store != store; });
}

// Enters it, or says that its copy is good again.
void add_holder(BlobRow& row, const Holder& holder) {
  auto at = std::ranges::lower_bound(row.holders, holder.store, {}, &Holder::store);
  if (at == row.holders.end() || at->store != holder.store) at = row.holders.insert(at, holder);
  at->label = holder.label;
  at->suspect = false;
}

void remove_holder(BlobRow& row, const StoreId& store) {
  std::erase_if(row.holders, [&](const Holder& h) { return h.store == store; });
}

void revive(BlobRow& row) {
  row.state = BlobState::kLive;
  row.condemned_at.reset();
}

bool legal(const Holder& holder) { return holder.label.size() <= 255; }

}  // namespace

std::optional<BlobRow> Applier::blob(const Digest& digest) const { return get(kBlobs, {digest}); }

void Applier::put_blob(const Digest& digest, BlobRow row) {
  put(kBlobs, {digest}, row);
  out_.blob = std::move(row);
}

void Applier::erase_blob(const Digest& digest) {
  erase(kBlobs, {digest});
  out_.blob.reset();
  erase_all(range(kGone, digest));
  erase_all(range(kMembers, digest));
  forget_collection(digest);
  discharge(digest);
  if (get(kUpkeep)) erase(kMetainfos, {digest});
}

bool Applier::has_marks(const Digest& digest) const { return any(range(kMarks, digest)); }

bool Applier::has_refs(const Digest& digest) const { return any(range(kRefs, digest)); }

std::vector<BlobUser> Applier::users(const Digest& digest) const { return readable(users_of(rows_, digest)); }

void Applier::add_copy_if_short(const Digest& digest, const BlobRow& row, std::uint32_t owners) {
  const std::size_t good = good_holders(row);
  if (good == 0 || good >= owners) return;
  TaskRow task;
  task.kind = TaskKind::kCopy;
  task.digest = digest;
  add_task(std::move(task), Duration::zero());
}

void Applier::on(const Arrive& command) {
  const bool is_new = !blob(command.digest);
  arrive(command);
  // This entry plans no collection by itself, and a walk that has come to blobs may not find the new one any more.
  if (!is_new || !is_watched(command.digest)) return;
  take_in(command.digest, Repository());  // it does not say for whom
  plan_collection(command.digest, command.mark_for);
}

void Applier::arrive(const Arrive& command) {
  auto row = blob(command.digest);
  if (!row) {
    row.emplace();
    row->generation = rules_.generation_never_repeats ? at_.index : 1;
  } else if (row->state == BlobState::kCondemned && rules_.arrive_revives) {
    revive(*row);
  }
  put(kMarks, {command.digest, command.push}, MarkRow{at_.now + command.mark_for});
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Commit& command) {
  if (command.holders.empty() || command.holders.size() > kHoldersMax) return malformed("no holders, or too many");
  if (!std::ranges::all_of(command.holders, legal)) return malformed("a holder's label is too long");
  if (command.metainfo.digest != command.digest) return malformed("metainfo of another blob");
  if (command.metainfo.piece_sums.size() > kPiecesMax) return refuse(Refusal::kTooLarge);
  if (auto checked = command.metainfo.check(); !checked) {
    if (checked.error().code == Code::kTooLarge) return refuse(Refusal::kTooLarge);
    return malformed(checked.error().detail);
  }

  auto row = blob(command.digest);
  out_.blob = row;
  const Key mark{command.digest, command.push};
  if (rules_.commit_needs_mark) {
    if (!get(kMarks, mark)) return refuse(Refusal::kNoMark);
    if (!row) return refuse(Refusal::kNoRecord);
  } else if (!row) {
    row.emplace();
    row->generation = command.generation;
  }
  if (rules_.commit_needs_generation && row->generation != command.generation) return refuse(Refusal::kWrongGeneration);
  if (row->state == BlobState::kCondemned) return refuse(Refusal::kWrongState);
  for (const Holder& holder : command.holders) add_holder(*row, holder);
  if (row->holders.size() > kHoldersMax) return malformed("too many holders");

  row->state = BlobState::kLive;
  const MetainfoRow ours = MetainfoRow::of(command.metainfo);
  if (const auto there = get(kMetainfos, {command.digest}); there && !mutant(Mutant::kMetainfoOverwritten)) {
    out_.metainfo_differs = *there != ours;
    row->size = there->length;
  } else {
    put(kMetainfos, {command.digest}, ours);
    row->size = ours.length;
  }
  if (const auto charged = get(kGarbage, {command.digest})) charge(command.digest, charged->repository, row->size);
  put(kMarks, mark, MarkRow{at_.now + command.mark_for});
  if (command.write_back) {
    TaskRow task;
    task.kind = TaskKind::kWriteBackBlob;
    task.digest = command.digest;
    task.target = *command.write_back;
    add_task(std::move(task), Duration::zero());
  }
  add_copy_if_short(command.digest, *row, command.owners);
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Renew& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (row->state != BlobState::kCondemned) return refuse(Refusal::kWrongState);
  if (rules_.renew_revives) revive(*row);
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const AddRef& command) {
  if (command.ref.repository.str().empty()) return malformed("no repository");
  auto row = blob(command.digest);
  out_.blob = row;
  const bool is_import = command.ref.push.is_import();
  if (rules_.add_ref_needs_record && !is_import) {
    if (!row) return refuse(Refusal::kNoRecord);
    if (row->state == BlobState::kArriving) return refuse(Refusal::kWrongState);
    if (row->state == BlobState::kCondemned && !rules_.add_ref_revives) return refuse(Refusal::kWrongState);
  }
  // A push that was told that the blob is there goes on, also where the repository has deleted it a moment ago.
  if (row && command.members_only && !has(kGone, {command.digest, command.ref.repository}) &&
      !readable(is_member(rows_, command.digest, command.ref.repository)))
    return refuse(Refusal::kNoRecord);
  if (row && !is_import && std::erase(row->backends, kCacheMarker) > 0) {
    add_copy_if_short(command.digest, *row, kHoldersMax);  // some owners may have evicted it
    put_blob(command.digest, *row);
  }
  if (row && row->state == BlobState::kCondemned && !mutant(Mutant::kRefLeavesCondemned)) {
    revive(*row);
    put_blob(command.digest, *std::move(row));
  }
  erase_if_present(kGone, {command.digest, command.ref.repository});
  const Key key{command.digest, command.ref.repository, command.ref.manifest, command.ref.push};
  if (get(kRefs, key)) return;
  discharge(command.digest);
  TaskRow task;
  task.kind = TaskKind::kVerifyRef;
  task.digest = command.digest;
  task.repository = command.ref.repository;
  task.manifest = command.ref.manifest;
  task.push = command.ref.push;
  const TaskKey verify = add_task(std::move(task), kPushIdLimit);
  put(kRefs, key, RefRow{verify});
}

void Applier::remove_ref(const Digest& digest, const RefName& name, std::optional<Duration> hold, bool is_charged) {
  const Key key{digest, name.repository, name.manifest, name.push};
  const auto ref = get(kRefs, key);
  if (!ref) return;
  if (ref->verify) erase(kTasks, {*ref->verify});
  erase(kRefs, key);
  if (name.push.is_import() && !blob(digest)) return;  // it was never fetched
  // From here on first. The store passes over erased rows one by one, and a base layer may just have lost a million before this one.
  const auto other_in = [&](auto before) {
    auto behind = before;
    behind.start_at(key);
    before.to = behind.from;
    const auto found = readable(rows_.keys(behind, 1));
    return found.empty() ? readable(rows_.keys(before, 1)) : found;
  };
  const auto other = other_in(range(kRefs, digest));
  const bool is_needed = !other.empty();
  const bool is_needed_here = is_needed && (std::get<Repository>(other.front()) == name.repository ||
                                            !other_in(range(kRefs, digest, name.repository)).empty());
  // Whoever was told that the blob is there may name it in another manifest.
  if (hold && !is_needed_here && !name.push.is_import() && blob(digest)) take_in(digest, name.repository);
  if (const auto row = is_charged && !is_needed ? blob(digest) : std::nullopt) charge(digest, name.repository, row->size);
  if (!rules_.last_ref_collects || is_needed || mutant(Mutant::kLastRefForgotten)) return;
  // A blob without a collection row stays until the walk comes to blobs, unless somebody has deleted it by name: an index may still reach it
  // without a reference.
  if (is_watched(digest) || any(range(kGone, digest))) plan_collection(digest, hold.value_or(Duration::zero()));
}

void Applier::on(const RemoveRef& command) { unref(command.digest, command.ref, std::nullopt); }

void Applier::unref(const Digest& digest, const RefName& ref, std::optional<Duration> hold, bool is_charged) {
  if (ref.repository.str().empty()) return malformed("no repository");
  out_.blob = blob(digest);
  if (rules_.remove_ref_names_push && !mutant(Mutant::kUnrefTakesOthers)) return remove_ref(digest, ref, hold, is_charged);
  // The rule switched off: every push's reference of this manifest goes.
  for (const PushId& push : last_parts(range(kRefs, digest, ref.repository, ref.manifest)))
    remove_ref(digest, {ref.repository, ref.manifest, push}, hold, is_charged);
}

void Applier::on(const Verified& command) {
  if (command.ref.repository.str().empty()) return malformed("no repository");
  const Key key{command.digest, command.ref.repository, command.ref.manifest, command.ref.push};
  const auto ref = get(kRefs, key);
  if (!ref || !ref->verify) return;
  erase(kTasks, {*ref->verify});
  put(kRefs, key, RefRow{});
}

void Applier::on(const DeleteBlob& command) {
  const auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (has_refs(command.digest)) return refuse(Refusal::kReferenced);
  if (has_marks(command.digest)) return refuse(Refusal::kMarked);
  erase_blob(command.digest);
}

void Applier::on(const Enter& command) {
  if (!legal(command.holder)) return malformed("the holder's label is too long");
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (row->state == BlobState::kArriving) return refuse(Refusal::kWrongState);
  if (rules_.enter_needs_generation && row->generation != command.generation) return refuse(Refusal::kWrongGeneration);
  add_holder(*row, command.holder);
  if (row->holders.size() > kHoldersMax) return malformed("too many holders");
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Leave& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  // Only nodes of cluster version 7 name the generation of an arriving blob, so older entries apply as they did.
  if (row->generation != command.generation)
    return refuse(row->state == BlobState::kArriving ? Refusal::kWrongState : Refusal::kWrongGeneration);
  if (row->holder(command.store) != nullptr && !row->has_durable_backend() && rules_.leave_keeps_last_holder) {
    const auto holds = [&](const StoreId& owner) {
      const Holder* holder = row->holder(owner);
      return holder != nullptr && !holder->suspect && owner != command.store;
    };
    if (command.owners.empty() || !std::ranges::all_of(command.owners, holds)) return refuse(Refusal::kLastHolder);
  }
  remove_holder(*row, command.store);
  // Also where it was no holder: an Enter or Commit under way that would name it must not apply after the unlink.
  if (rules_.leave_renews_generation) row->generation = at_.index;
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Evict& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (row->generation != command.generation) return refuse(Refusal::kWrongGeneration);
  if (row->holder(command.store) == nullptr) return refuse(Refusal::kNotAHolder);
  const auto is_recorded = [&](const std::string& backend) { return std::ranges::binary_search(row->backends, backend); };
  if (!std::ranges::all_of(command.backends, is_recorded) || !(row->has_durable_backend() || row->is_cached()))
    return refuse(Refusal::kLastHolder);
  if (command.users != users(command.digest) && !mutant(Mutant::kEvictIgnoresUsers)) return refuse(Refusal::kReferenced);

  remove_holder(*row, command.store);
  if (row->holders.empty() && !row->has_durable_backend()) {
    row.emplace();
    plan_collection(command.digest, Duration::zero());
  }
  row->generation = at_.index;
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Lost& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (row->holder(command.store) == nullptr) return refuse(Refusal::kNotAHolder);
  if (!good_holder_other_than(*row, command.store) && !row->has_durable_backend()) return refuse(Refusal::kLastHolder);
  remove_holder(*row, command.store);
  row->generation = at_.index;
  add_copy_if_short(command.digest, *row, command.owners);
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Suspect& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  const auto at = std::ranges::find(row->holders, command.store, &Holder::store);
  if (at == row->holders.end()) return refuse(Refusal::kNotAHolder);
  at->suspect = true;
  // Whoever has a good copy gives it back.
  add_copy_if_short(command.digest, *row, static_cast<std::uint32_t>(row->holders.size()));
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Backed& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (row->state != BlobState::kLive) return refuse(Refusal::kWrongState);
  if (command.backend.empty() || command.backend.size() > 255) return malformed("a backend without a name");
  if (get(kPurges, {command.digest, command.backend})) return refuse(Refusal::kWrongState);
  if (command.backend == kCacheMarker && std::ranges::any_of(users(command.digest), &BlobUser::has_pushed))
    return refuse(Refusal::kReferenced);
  const auto at = std::ranges::lower_bound(row->backends, command.backend);
  if (at == row->backends.end() || *at != command.backend) {
    if (row->backends.size() >= kHoldersMax) return malformed("too many backends");
    row->backends.insert(at, command.backend);
  }
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const Unbacked& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (std::erase(row->backends, command.backend) > 0) put_blob(command.digest, *std::move(row));
}

}  // namespace kraken::metadata::state
