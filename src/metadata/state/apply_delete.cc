// How a repository comes to have a blob, and deletes it (docs/design/blob-lifecycle.md, "Deleting a blob").

#include "src/metadata/state/applier.h"
#include "src/metadata/state/members.h"
#include "src/metadata/state/mutants.h"

namespace kraken::metadata::state {

using kv::Family;

bool Applier::is_gone(const Digest& digest, const Repository& repository) const {
  return read<GoneRow>(Family::kBlob, keys::gone(at_.shard, digest, repository)).has_value();
}

// Erases only what is there: an entry of version 1, which knows no such rows, must come to the same on every node.
void Applier::bring_back(const Digest& digest, const Repository& repository) {
  if (is_gone(digest, repository)) rows_.erase(Family::kBlob, keys::gone(at_.shard, digest, repository));
}

void Applier::take_in(const Digest& digest, const Repository& repository) {
  bring_back(digest, repository);
  const std::string key = keys::member(at_.shard, digest, repository);
  if (!read<MemberRow>(Family::kBlob, key) || upkeep()) rows_.put(Family::kBlob, key, encode(MemberRow{at_.now}));
}

bool Applier::has_blob(const Digest& digest, const Repository& repository) const {
  const auto known = is_member(rows_, at_.shard, digest, repository);
  if (!known) unreadable(Family::kBlob, keys::blob(at_.shard, digest), known.error());
  return *known;
}

void Applier::on(const ArriveIn& command) {
  const bool is_new = !blob(command.digest);
  arrive(command);
  const bool is_nameless = command.repository.str().empty();
  const bool is_kept = command.is_kept || is_nameless;
  if (is_new || !is_nameless) take_in(command.digest, command.repository);
  if (!rules_.arrival_is_watched || mutant(Mutant::kArrivalForgotten) || (!is_new && !collection(command.digest)))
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
  if (row->state == BlobState::kLive || !rules_.renew_revives) return;
  row->state = BlobState::kLive;
  row->condemned_at.reset();
  put_blob(command.digest, *std::move(row));
}

void Applier::on(const DeleteIn& command) {
  out_.blob = blob(command.digest);
  if (!out_.blob || !out_.blob->readable() || is_gone(command.digest, command.repository))
    return refuse(Refusal::kNoRecord);
  if (command.members_only && !has_blob(command.digest, command.repository)) return refuse(Refusal::kNoRecord);
  const auto refs = keys_in(Family::kRef, keys::refs(at_.shard, command.digest, command.repository), 1);
  if (!refs.empty()) {
    if (const auto parts = keys::parse_ref(refs.front())) out_.detail = parts->name.manifest.str();
    return refuse(Refusal::kReferenced);
  }

  rows_.put(Family::kBlob, keys::gone(at_.shard, command.digest, command.repository), encode(GoneRow{at_.now}));
  const std::string member = keys::member(at_.shard, command.digest, command.repository);
  if (read<MemberRow>(Family::kBlob, member)) rows_.erase(Family::kBlob, member);
  if (rules_.delete_spares_others && has_refs(command.digest)) return;
  if (const auto next = collect(command.digest, command.grace)) plan_collection(command.digest, *next - at_.now);
}

}  // namespace kraken::metadata::state
