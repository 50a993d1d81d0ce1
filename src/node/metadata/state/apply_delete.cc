// How a repository comes to have a blob, and deletes it (docs/design/blob-lifecycle.md, "Deleting a blob").

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/members.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {

void Applier::take_in(const Digest& digest, const Repository& repository) {
  erase_if_present(kGone, {digest, repository});
  const Key key{digest, repository};
  if (!get(kMembers, key) || get(kUpkeep)) put(kMembers, key, MemberRow{at_.now});
}

void Applier::on(const ArriveIn& command) {
  const bool is_new = !blob(command.digest);
  arrive(command);
  const bool is_nameless = command.repository.str().empty();
  const bool is_kept = command.is_kept || is_nameless;
  if (is_new || !is_nameless) take_in(command.digest, command.repository);
  if (command.is_charged && !is_nameless && !has_refs(command.digest))
    charge(command.digest, command.repository, out_.blob->size);
  if (!rules_.arrival_is_watched || mutant(Mutant::kArrivalForgotten) ||
      (!is_new && !get(kCollections, {command.digest})))
    return;
  // A little later than the mark: its Commit gives it a fresh deadline, and one look is to do.
  plan_collection(command.digest, command.mark_for + command.mark_for / 64, is_kept);
}

void Applier::on(const Mount& command) {
  auto row = blob(command.digest);
  out_.blob = row;
  if (!row) return refuse(Refusal::kNoRecord);
  if (!row->readable()) return refuse(Refusal::kWrongState);
  take_in(command.digest, command.repository);
  if (has(kGarbage, {command.digest})) charge(command.digest, command.repository, row->size);
  if (row->state == BlobState::kLive || !rules_.renew_revives) return;
  row->state = BlobState::kLive;
  row->condemned_at.reset();
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const DeleteIn& command) {
  out_.blob = blob(command.digest);
  if (!out_.blob || !out_.blob->readable() || has(kGone, {command.digest, command.repository}))
    return refuse(Refusal::kNoRecord);
  if (command.members_only && !readable(is_member(rows_, command.digest, command.repository)))
    return refuse(Refusal::kNoRecord);
  if (const auto refs = readable(rows_.keys(range(kRefs, command.digest, command.repository), 1)); !refs.empty()) {
    const auto& [digest, repository, manifest, push] = refs.front();
    out_.detail = manifest.str();
    return refuse(Refusal::kReferenced);
  }

  put(kGone, {command.digest, command.repository}, GoneRow{at_.now});
  erase_if_present(kMembers, {command.digest, command.repository});
  if (rules_.delete_spares_others && has_refs(command.digest)) return;
  if (const auto next = collect(command.digest, command.grace)) plan_collection(command.digest, *next - at_.now);
}

}  // namespace kraken::metadata::state
