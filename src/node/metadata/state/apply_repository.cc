// The commands of the repository's shard: lifecycle §2, second table. Each handler checks every precondition before its
// first write, since an overlay has no way back.

#include <algorithm>

#include "src/core/manifest.h"
#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata::state {
namespace {

// By then the tag's task has usually written the image, and the manifest's own task has nothing to do.
constexpr Duration kAfterTagWriteBack = std::chrono::seconds(2);

// A push id from the future would never be too old.
bool push_is_old(const PushId& push, Duration now) { return push.time > now || now - push.time >= kPushIdLimit; }

}  // namespace

std::optional<TagRow> Applier::live_tag(const Repository& repository, const TagName& tag) const {
  auto row = get(kTags, {repository, tag});
  if (row && row->tombstone) row.reset();
  return row;
}

bool Applier::meets(const Expectation& expect, const std::optional<TagRow>& row) const {
  switch (expect.kind) {
    case Expectation::Kind::kAny:
      return true;
    case Expectation::Kind::kAbsent:
      return !row || mutant(Mutant::kCasIgnoresAbsence);
    case Expectation::Kind::kRevision:
      return row && (row->revision == expect.revision || mutant(Mutant::kCasIgnoresRevision));
    case Expectation::Kind::kDigest:
      return row && row->digest == expect.digest;
  }
  return false;
}

bool Applier::check_tags(const std::vector<TagName>& tags, const TagTasks& tasks) {
  if (tags.size() > kTagsMax || tasks.replicate_to.size() > kReplicationTargetsMax) {
    malformed("too many tags or remotes");
    return false;
  }
  if (std::ranges::any_of(tags, [](const TagName& tag) { return tag.str().empty(); })) {
    malformed("a tag without a name");
    return false;
  }
  return true;
}

bool Applier::has_manifest(const Repository& repository, const Digest& manifest) const {
  const auto row = get(kManifests, {repository, manifest});
  return row && !row->tombstone;
}

bool Applier::may_name(const Repository& repository, const std::vector<TagName>& keep, const Digest& manifest) {
  if (keep.size() > kTagsMax) {
    malformed("too many tags that may not move");
    return false;
  }
  for (const TagName& tag : keep) {
    const auto row = live_tag(repository, tag);
    if (row && row->digest != manifest) {
      out_.detail = tag.str();
      refuse(Refusal::kExists);
      return false;
    }
    if (mutant(Mutant::kKeepsFirstTag)) break;
  }
  return true;
}

TagRow Applier::write_tag(const Repository& repository, const TagName& tag, const std::optional<TagRow>& old,
                          const Digest& manifest, const TagTasks& tasks, const Provenance& provenance, const TagChange& change) {
  const bool moves = !old || old->digest != manifest;
  if (old && moves) erase(kTagsByManifest, {repository, old->digest, tag});
  // The tag takes its pull time along, although hosts may have pulled the old image a moment ago.
  if (old && moves && old->provenance.is_cached() && get(kUpkeep)) note_manifest_pulled({repository, old->digest});
  TagRow row;
  row.digest = manifest;
  row.revision = at_.index;
  row.time = at_.now;
  row.provenance = provenance;
  row.move = record_move(repository, tag, old, manifest, change);
  if (provenance.is_imported()) note_elsewhere(repository, tag, std::nullopt);
  put(kTags, {repository, tag}, row);
  // This also drops the SHA-512 name of an earlier push.
  const Key by_manifest{repository, manifest, tag};
  if (moves || get(kTagsByManifest, by_manifest).value_or(std::nullopt)) put(kTagsByManifest, by_manifest, {});
  if (tasks.write_back) plan_write_back(repository, tag, old.has_value());
  TaskRow task;
  task.repository = repository;
  task.tag = tag;
  task.tag_revision = row.revision;
  tell(std::move(task), tasks.replicate_to, manifest, false);
  return row;
}

void Applier::note_elsewhere(const Repository& repository, const TagName& tag, const std::optional<Digest>& names) {
  const Key key{repository, tag};
  const auto noted = get(kElsewhere, key);
  if (names && (!noted || noted->digest != *names)) put(kElsewhere, key, ElsewhereRow{*names});
  if (!names && noted) erase(kElsewhere, key);
}

void Applier::on(const NotePulled& command) {
  if (command.tags.size() > kPulledMax) return malformed("too many tags");
  for (const PulledTag& pulled : command.tags)
    if (live_tag(pulled.repository, pulled.tag))
      put(kTagPulls, {pulled.repository, pulled.tag}, PulledRow{at_.now});
}

void Applier::on(const NoteElsewhere& command) { note_elsewhere(command.repository, command.tag, command.names); }

// What is left of it: nothing, or the tombstone.
std::optional<TagRow> Applier::remove_tag(const Repository& repository, const TagName& tag, const TagRow& row,
                                          bool tombstone, const TagChange& change) {
  if (change.is_recorded() || row.move.is_recorded()) archive(repository, tag, row, change);
  if (told_ != nullptr) {
    const TagVersion deleted = version_of(row, get(kTagVersions, {repository, tag}), told_->here);
    keep_deleted(repository, tag,
                 deleted.followed_by({std::max(told_->here.time_ms, deleted.push.time_ms + 1), told_->here.cluster}),
                 row.digest, told_->remotes);
  }
  erase(kTagsByManifest, {repository, row.digest, tag});
  erase_if_present(kTagPulls, {repository, tag});
  const Key key{repository, tag};
  if (!tombstone) {
    if (!mutant(Mutant::kDeleteKeepsTag)) erase(kTags, key);
    return std::nullopt;
  }
  TagRow left = row;
  left.revision = at_.index;
  left.time = at_.now;
  left.tombstone = true;
  put(kTags, key, left);
  note_elsewhere(repository, tag, std::nullopt);
  TaskRow task;
  task.kind = TaskKind::kDeleteBackendTag;
  task.repository = repository;
  task.tag = tag;
  task.tag_revision = left.revision;
  add_task(std::move(task), Duration::zero());
  return left;
}

void Applier::remember_tag(const Repository& repository, const TagName& tag, const TagRow& row, Duration lasts,
                           bool with_manifest) {
  if (lasts == Duration::zero()) return;
  put(kDeletedTags, {repository, tag},
      {.digest = row.digest, .revision = at_.index, .time = at_.now, .with_manifest = with_manifest});
  TaskRow task;
  task.kind = TaskKind::kForgetTag;
  task.repository = repository;
  task.tag = tag;
  task.tag_revision = at_.index;
  add_task(std::move(task), lasts);
}

/// Finds the first tag's row in the outcome, where the expectation was held against it, and leaves the new one there.
void Applier::write_tags(const Repository& repository, const std::vector<TagName>& tags, const Digest& manifest,
                         const TagTasks& tasks, const Provenance& provenance, const TagChange& change) {
  for (std::size_t i = 0; i < tags.size(); ++i) {
    const TagRow row = write_tag(repository, tags[i], i == 0 ? out_.tag : live_tag(repository, tags[i]), manifest, tasks, provenance, change);
    if (i == 0) out_.tag = row;
  }
}

void Applier::add_remove_refs(const Repository& repository, const Digest& manifest, const ManifestRow& row) {
  TaskRow task;
  task.kind = TaskKind::kRemoveRefs;
  task.repository = repository;
  task.manifest = manifest;
  task.push = row.push;
  task.digests = row.references;
  task.digests.push_back(manifest);
  add_task(std::move(task), Duration::zero());
}

void Applier::on(const PutManifest& command) {
  push(command);
  // This entry has no rows for referrers or listings, and IndexReferrers may have passed its manifest already.
  const bool is_index = Manifest::is_index_type(command.media_type);
  if (!out_.done() || (!command.subject && !is_index)) return;
  if (!get(kReferrersIndexed, {command.repository})) return;
  if (command.subject)
    put(kReferrers, {command.repository, *command.subject, command.manifest},
        {.media_type = command.media_type, .size = command.size, .artifact_type = {}, .annotations = {}});
  if (is_index) keep_listed(command.repository, command.manifest, command.references);
}

void Applier::push(const PutManifest& command) {
  if (command.references.size() > kManifestReferencesMax) return malformed("too many references");
  if (command.media_type.size() > 255) return malformed("a media type of more than 255 characters");
  if (!check_tags(command.tags, command.tasks)) return;
  if (rules_.put_refuses_old_push && push_is_old(command.push, at_.now)) return refuse(Refusal::kPushTooOld);
  if (command.provenance.is_imported()) {
    const auto old = get(kManifests, {command.repository, command.manifest});
    if (old && (old->tombstone || !old->opaque())) return refuse(Refusal::kExists);
    if (!may_import(command.repository, command.tags)) return;
  }
  if (!command.tags.empty()) {
    out_.tag = live_tag(command.repository, command.tags.front());
    if (!meets(command.expect, out_.tag)) {
      if (mutant(Mutant::kRefusedWrites)) write_tag(command.repository, command.tags.front(), out_.tag, command.manifest, {}, {}, {});
      return refuse(Refusal::kRevision);
    }
    if (!may_name(command.repository, command.keep, command.manifest)) return;
  }

  put_manifest(command);
  write_tags(command.repository, command.tags, command.manifest, command.tasks, command.provenance, command.change);
  if (command.tags.empty()) return add_manifest_tasks(command.repository, command.manifest, command.tasks);
  // The tags may move or be deleted before their tasks run.
  if (command.tasks.write_back && command.provenance.is_recorded())
    plan_manifest_write_back(command.repository, command.manifest, kAfterTagWriteBack);
}

void Applier::add_manifest_tasks(const Repository& repository, const Digest& manifest, const TagTasks& tasks,
                                 bool is_deleted) {
  TaskRow task;
  task.repository = repository;
  task.manifest = manifest;
  if (tasks.write_back) plan_manifest_write_back(repository, manifest, Duration::zero());
  tell(std::move(task), tasks.replicate_to, manifest, is_deleted);
}

// When an endpoint is told, the tag may name something else again: its task keeps what the event was about.
void Applier::tell(TaskRow task, const std::vector<std::string>& remotes, const std::optional<Digest>& manifest,
                   bool is_deleted) {
  for (const std::string& remote : remotes) {
    TaskRow one = task;
    one.kind = TaskKind::kReplicateTag;
    one.target = remote;
    if (remote.starts_with(kNotified)) {
      if (!manifest) continue;
      one.kind = TaskKind::kNotify;
      one.manifest = is_deleted ? Digest() : *manifest;
      one.digest = is_deleted ? *manifest : Digest();
    }
    add_task(std::move(one), Duration::zero());
  }
}

void Applier::put_manifest(const PutManifest& command) {
  const Key key{command.repository, command.manifest};
  if (const auto old = get(kManifests, key); old && !old->tombstone) {
    // A tag to any blob must not take the references of a manifest that was pushed meanwhile.
    if (command.media_type.empty() && !old->opaque()) return;
    if (old->push != command.push) add_remove_refs(command.repository, command.manifest, *old);
    uncount({command.repository, command.manifest}, *old);
  }
  ManifestRow row;
  row.media_type = command.media_type;
  row.size = command.size;
  row.references = command.references;
  row.subject = command.subject;
  row.push = command.push;
  row.provenance = command.provenance;
  row.revision = at_.index;
  row.time = at_.now;
  put(kManifests, key, row);
  record_admission(command, count({command.repository, command.manifest}, row, command.sizes));
}

void Applier::on(const PutReferrer& command) {
  const bool is_index = Manifest::is_index_type(command.media_type);
  if (!command.subject && !is_index) return malformed("neither a referrer nor an index");
  if (command.artifact_type.size() > 255) return malformed("an artifact type of more than 255 characters");
  if (command.annotations.size() > kAnnotationsMax) return malformed("too many annotations");
  push(command);
  if (!out_.done()) return;
  if (is_index) {
    keep_listed(command.repository, command.manifest, command.references);
    out_.detail = other_than_image(command.repository, command.references);
  }
  if (!command.subject) return;
  put(kReferrers, {command.repository, *command.subject, command.manifest},
      {.media_type = command.media_type,
                .size = command.size,
                .described = command.described,
                .artifact_type = command.artifact_type,
                .annotations = command.annotations});
}

void Applier::keep_listed(const Repository& repository, const Digest& index, const std::vector<Digest>& manifests) {
  for (const Digest& manifest : manifests)
    put(kListings, {repository, manifest, index}, {});
}

std::string Applier::other_than_image(const Repository& repository, const std::vector<Digest>& listed) const {
  for (const Digest& manifest : listed) {
    const auto row = get(kManifests, {repository, manifest});
    if (!row || row->tombstone || row->opaque() || Manifest::is_index_type(row->media_type)) return manifest.str();
  }
  return {};
}

void Applier::on(const IndexReferrers& command) {
  const Key key{command.repository};
  auto indexed = get(kReferrersIndexed, key);
  if (indexed && !indexed->after) return;
  auto rest = range(kManifests, command.repository);
  if (indexed) rest.start_after({command.repository, *indexed->after});
  const std::vector<Digest> manifests = last_parts(rest, kIndexedAtOnce);
  for (const Digest& manifest : manifests) {
    const auto row = get(kManifests, {command.repository, manifest});
    if (!row || row->tombstone) continue;
    if (Manifest::is_index_type(row->media_type)) keep_listed(command.repository, manifest, row->references);
    if (!row->subject) continue;
    if (get(kReferrers, {command.repository, *row->subject, manifest})) continue;
    put(kReferrers, {command.repository, *row->subject, manifest},
        {.media_type = row->media_type, .size = row->size, .artifact_type = {}, .annotations = {}});
  }
  out_.removed = static_cast<std::uint32_t>(manifests.size());
  indexed = ReferrersIndexed{manifests.size() < kIndexedAtOnce ? std::nullopt : std::optional(manifests.back())};
  put(kReferrersIndexed, key, *indexed);
}

void Applier::on(const Retag& command) {
  if (command.tags.empty() && !command.provenance.is_recorded()) return malformed("no tag");
  if (!command.pushed_as.empty() && !check_sha512(command.pushed_as)) return;
  if (!check_tags(command.tags, command.tasks)) return;
  const auto row = get(kManifests, {command.repository, command.manifest});
  const bool there = row && !row->tombstone && (!row->opaque() || command.opaque);
  if (rules_.retag_needs_row && !there) return refuse(Refusal::kNoManifest);
  if (command.provenance.is_imported()) {
    if (!may_import(command.repository, command.tags)) return;
  } else if (there && row->provenance.is_cached()) {
    return refuse(Refusal::kNoManifest);  // a full push makes its layers independent of the upstream
  }
  if (command.tags.empty()) return there ? renew_manifest(command, *row) : refuse(Refusal::kNoManifest);
  out_.tag = live_tag(command.repository, command.tags.front());
  if (!meets(command.expect, out_.tag)) return refuse(Refusal::kRevision);
  if (!may_name(command.repository, command.keep, command.manifest)) return;
  write_tags(command.repository, command.tags, command.manifest, command.tasks, command.provenance, command.change);
  if (!command.pushed_as.empty()) name_push({command.repository, command.tags, command.pushed_as}, command.manifest);
  if (there) renew_manifest(command, *row);
}

void Applier::on(const DeleteManifest& command) {
  const Key key{command.repository, command.manifest};
  const auto row = get(kManifests, key);
  if (!row || row->tombstone) return has(kReleased, key) ? erase(kReleased, key) : refuse(Refusal::kNoManifest);
  if (command.provenance.origin == Origin::kReplicated && row->provenance.time_ms > command.provenance.time_ms)
    return refuse(Refusal::kExists);
  if (const auto indexes = last_parts(range(kListings, command.repository, command.manifest), 1); !indexes.empty()) {
    out_.detail = indexes.front().str();
    return refuse(Refusal::kReferenced);
  }
  if (command.only.is_detached && row->subject && has_manifest(command.repository, *row->subject)) {
    out_.detail = row->subject->str();
    return refuse(Refusal::kReferenced);
  }
  const std::vector<TagName> tags = last_parts(range(kTagsByManifest, command.repository, command.manifest));
  if (command.only_untagged && !tags.empty()) return refuse(Refusal::kTagged);
  if (const auto& may_go = command.only.tags) {
    const auto other = std::ranges::find_if(tags, [&](const TagName& tag) { return std::ranges::find(*may_go, tag) == may_go->end(); });
    if (other != tags.end()) {
      out_.detail = other->str();
      return refuse(Refusal::kTagged);
    }
  }
  for (const TagName& tag : tags) {
    const auto tag_row = live_tag(command.repository, tag);
    if (!tag_row || tag_row->digest != command.manifest) continue;
    remove_tag(command.repository, tag, *tag_row, command.tombstone, command.change);
    remember_tag(command.repository, tag, *tag_row, command.only.remember, true);
    ++out_.removed;
  }
  if (row->subject) erase_if_present(kReferrers, {command.repository, *row->subject, command.manifest});
  if (Manifest::is_index_type(row->media_type)) {
    for (const Digest& manifest : row->references)
      erase_if_present(kListings, {command.repository, manifest, command.manifest});
  }
  if (rules_.delete_adds_remove_tasks) add_remove_refs(command.repository, command.manifest, *row);
  uncount({command.repository, command.manifest}, *row);
  erase_if_present(kLastPulls, {command.repository, command.manifest});
  erase_if_present(kReleased, key);
  retire_manifest(command, *row);
  if (command.releases && Manifest::is_index_type(row->media_type)) release_listed(command, *row);
}

void Applier::on(const DeleteTag& command) {
  if (command.tag.str().empty()) return malformed("no tag");
  const auto row = live_tag(command.repository, command.tag);
  out_.tag = row;
  if (!row) return refuse(Refusal::kNoTag);
  if (!meets(command.expect, row)) return refuse(Refusal::kRevision);
  out_.tag = remove_tag(command.repository, command.tag, *row, command.tombstone, command.change);
  remember_tag(command.repository, command.tag, *row, command.remember, false);
}

void Applier::on(const ClearTombstone& command) {
  if (command.tag.has_value() == command.manifest.has_value()) return malformed("want either a tag or a manifest");
  if (command.tag) {
    const Key key{command.repository, *command.tag};
    const auto row = get(kTags, key);
    if (!row || !row->tombstone || row->revision != command.revision) return refuse(Refusal::kNoTombstone);
    erase(kTags, key);
    return;
  }
  const Key key{command.repository, *command.manifest};
  const auto row = get(kManifests, key);
  if (!row || !row->tombstone || row->revision != command.revision) return refuse(Refusal::kNoTombstone);
  erase(kManifests, key);
}

}  // namespace kraken::metadata::state
