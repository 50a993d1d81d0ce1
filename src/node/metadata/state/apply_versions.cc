// Tags that other clusters have too: which value is the later one, and what a delete leaves for them.

#include <algorithm>
#include <chrono>

#include "src/core/tag_version.h"
#include "src/node/metadata/state/applier.h"

namespace kraken::metadata::state {

TagVersion Applier::version_of(const TagRow& row, const std::optional<TagVersionRow>& before,
                               const PushStamp& here) const {
  if (before && !before->deleted && before->revision == row.revision) return before->version;
  const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(at_.now - row.time);
  PushStamp push = here;
  push.time_ms -= std::min(push.time_ms, static_cast<std::uint64_t>(std::max<std::int64_t>(age.count(), 0)));
  if (row.provenance.is_recorded()) push.time_ms = std::max(row.provenance.time_ms, PushStamp::kUnknownTime);
  if (!before) return {.push = std::move(push), .seen = {}};
  // Later than what it replaced, whatever this cluster's clock says.
  push.time_ms = std::max(push.time_ms, before->version.push.time_ms + 1);
  return before->version.followed_by(std::move(push));
}

void Applier::keep_deleted(const Repository& repository, const TagName& tag, TagVersion version,
                           const std::optional<Digest>& named, const std::vector<std::string>& remotes) {
  put(kTagVersions, {repository, tag}, {.version = std::move(version), .revision = at_.index, .deleted = true});
  TaskRow task;
  task.repository = repository;
  task.tag = tag;
  task.tag_revision = at_.index;
  task.kind = TaskKind::kForgetVersion;
  add_task(task, kDeletedVersionKeep);
  tell(std::move(task), remotes, named, true);
}

void Applier::on(const StampTag& command) {
  out_.tag = live_tag(command.repository, command.tag);
  if (!out_.tag) return refuse(Refusal::kNoTag);
  if (out_.tag->revision != command.revision) return refuse(Refusal::kRevision);
  const auto before = get(kTagVersions, {command.repository, command.tag});
  if (before && !before->deleted && before->revision == command.revision) return;
  put(kTagVersions, {command.repository, command.tag},
      {.version = version_of(*out_.tag, before, command.here), .revision = command.revision});
}

void Applier::on(const TakeTag& command) {
  if (!check_tags({command.tag}, command.tasks)) return;
  if (command.version.seen.size() > TagVersion::kSeenMax) return malformed("a version of too many clusters");
  if (command.manifest) {
    const auto row = get(kManifests, {command.repository, *command.manifest});
    if (!row || row->tombstone) return refuse(Refusal::kNoManifest);
  }
  const auto before = get(kTagVersions, {command.repository, command.tag});
  const auto stands = live_tag(command.repository, command.tag);
  out_.tag = stands;
  const std::optional<Digest> digest = stands ? std::optional(stands->digest) : std::nullopt;
  if (stands || (before && before->deleted)) {
    const TagVersion known = stands ? version_of(*stands, before, command.here) : before->version;
    const bool is_later = command.version.push > known.push;
    const std::optional<Digest>& lost = is_later ? digest : command.manifest;
    const bool is_conflict = !command.version.has_seen(known.push) && !known.has_seen(command.version.push);
    const bool is_import = stands && stands->provenance.is_imported();
    if (is_conflict && !is_import && digest != command.manifest && lost) out_.detail = lost->str();
    if (!is_later) {
      const TagVersionRow row{
          .version = known, .revision = stands ? stands->revision : before->revision, .deleted = !stands};
      if (before != row) put(kTagVersions, {command.repository, command.tag}, row);
      return;
    }
  }

  if (command.keep && stands && digest != command.manifest) {
    out_.detail = command.tag.str();
    return refuse(Refusal::kExists);
  }
  if (!command.manifest) {
    if (stands) out_.tag = remove_tag(command.repository, command.tag, *stands, command.tombstone, command.change);
    if (stands) remember_tag(command.repository, command.tag, *stands, command.remember, false);
    return keep_deleted(command.repository, command.tag, command.version, digest, command.tasks.replicate_to);
  }
  // Also where the digest is the same: whoever is told of it next needs the later stamp.
  out_.tag = write_tag(command.repository, command.tag, stands, *command.manifest, command.tasks, command.provenance,
                       command.change);
  put(kTagVersions, {command.repository, command.tag}, {.version = command.version, .revision = at_.index});
}

void Applier::on(const DeleteTagTold& command) {
  told_ = &command.told;
  on(static_cast<const DeleteTag&>(command));
  told_ = nullptr;
}

void Applier::on(const DeleteManifestTold& command) {
  told_ = &command.told;
  on(static_cast<const DeleteManifest&>(command));
  told_ = nullptr;
  if (!out_.done()) return;
  // A remote keeps what an index lists, and a task waits only for earlier ones. So the index comes first.
  const TagTasks tasks{.replicate_to = command.told.remotes};
  add_manifest_tasks(command.repository, command.manifest, tasks, true);
  if (!command.tells_released) return;
  for (const Digest& manifest : released_) add_manifest_tasks(command.repository, manifest, tasks, true);
}

void Applier::on(const ForgetVersion& command) {
  const auto row = get(kTagVersions, {command.repository, command.tag});
  if (!row || !row->deleted || row->revision != command.revision) return;
  erase(kTagVersions, {command.repository, command.tag});
}

}  // namespace kraken::metadata::state
