#pragma once
// One command being applied: reads rows, checks the command's preconditions, and only then writes. Internal to the
// folder. apply_blob.cc, apply_delete.cc and apply_collect.cc have the commands of the digest's shard, apply_repository.cc those of the repository's,
// apply_names.cc names that are no SHA-256, apply_versions.cc what other clusters hear and say of tags, apply_settings.cc settings, apply_task.cc tasks and peers. Threads: one owner, for the length of one apply.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/node/metadata/state/machine.h"
#include "src/node/metadata/state/shard_rows.h"
#include "storage/kv/overlay.h"

namespace kraken::metadata::state {

/// Throws kv::Unreadable on an error: a replica that went on without the row would differ from the others.
template <class T>
T readable(Result<T> read) {
  if (!read) throw kv::Unreadable{std::move(read).error()};
  if constexpr (!std::is_void_v<T>) return *std::move(read);
}

class Applier {
 public:
  Applier(const ApplyContext& context, kv::Overlay& rows, const Rules& rules)
      : at_(context), writes_(rows), rows_(rows, context.shard), rules_(rules) {}

  Outcome run(const Command& command, std::size_t command_bytes);

  /// What the observer shall hear.
  std::vector<NamedPeer>& peers() { return peers_; }
  bool tasks_due() const { return tasks_due_; }
  const std::vector<std::string>& changed_settings() const { return changed_settings_; }

 private:
  // The digest's shard.
  void on(const Arrive& command);
  void on(const Commit& command);
  void on(const Renew& command);
  void on(const AddRef& command);
  void on(const RemoveRef& command);
  void on(const Verified& command);
  void on(const DeleteBlob& command);
  void on(const ArriveIn& command);
  void on(const Mount& command);
  void on(const DeleteIn& command);
  void on(const Unref& command);
  void on(const Collect& command);
  void on(const Enlist& command);
  void on(const Enter& command);
  void on(const Leave& command);
  void on(const Evict& command);
  void on(const Lost& command);
  void on(const Suspect& command);
  void on(const Backed& command);
  void on(const Unbacked& command);
  void on(const Disown& command);
  void on(const ReleaseUpload& command);
  void on(const EndAllowance& command);
  // The repository's shard.
  void on(const PutManifest& command);
  void on(const PutReferrer& command);
  void on(const IndexReferrers& command);
  void on(const PutAlias& command);
  void on(const Retag& command);
  void on(const DeleteManifest& command);
  void on(const DeleteTag& command);
  void on(const ClearTombstone& command);
  void on(const PutTombstone& command);
  void on(const NoteElsewhere& command);
  void on(const StampTag& command);
  void on(const TakeTag& command);
  void on(const DeleteTagTold& command);
  void on(const DeleteManifestTold& command);
  void on(const ForgetVersion& command);
  void on(const NotePulled& command);
  void on(const ExpireHistory& command);
  void on(const PrependHistory& command);
  void on(const ForgetCached& command);
  void on(const ShortenHold& command);
  // Shard 0.
  void on(const PutSetting& command);
  void on(const PutSettings& command);
  bool check_setting(const PutSetting& change);
  void write_setting(const PutSetting& change);
  // Any shard.
  void on(const Tick& command);
  void on(const PeerBatch& command);
  void on(const RaiseRevisions& command);
  void on(const CountManifests& command);
  void on(const NoteManifestsPulled& command);
  void on(const NoteReferrersCached& command);
  void on(const RemoveLeftovers& command);
  void on(const RecordPulls& command);
  void on(const AddTask& command);
  void on(const ClaimTask& command);
  void on(const FinishTask& command);
  void on(const PostponeTask& command);

  void refuse(Refusal refusal) { out_.refusal = refusal; }
  /// `detail` is stored in a session row that replicas compare, so a released text must not change.
  void malformed(std::string detail) {
    out_.refusal = Refusal::kMalformed;
    out_.detail = std::move(detail);
  }

  // As in ShardRows.
  template <class T>
  std::optional<typename T::Row> get(const T& table, const T::Key& key = {}) const { return readable(rows_.get(table, key)); }
  template <class T>
  bool has(const T& table, const T::Key& key = {}) const { return readable(rows_.has(table, key)); }
  auto range(const auto& table, const auto&... leading) const { return rows_.range(table, leading...); }
  bool any(const KeyRange& keys) const { return readable(rows_.any(keys)); }
  auto last_parts(const auto& keys, std::size_t limit = SIZE_MAX) const { return readable(rows_.last_parts(keys, limit)); }

  template <class T>
  void put(const T& table, const T::Key& key, const T::Row& row) {
    writes_.put(table.kFamily, table.key(at_.shard, key), table.encode(row));
  }
  template <class T>
  void erase(const T& table, const T::Key& key) { writes_.erase(table.kFamily, table.key(at_.shard, key)); }
  /// Replicas compare their writes, and a stored entry must write what it always did: no erase of a row that is not there.
  template <class T>
  void erase_if_present(const T& table, const T::Key& key) {
    if (has(table, key)) erase(table, key);
  }
  void erase_all(const KeyRange& keys);

  // Blobs.
  std::optional<BlobRow> blob(const Digest& digest) const;
  /// The row is what the outcome shows, too.
  void put_blob(const Digest& digest, BlobRow row);
  void erase_blob(const Digest& digest);
  void arrive(const Arrive& command);
  bool has_marks(const Digest& digest) const;
  bool has_refs(const Digest& digest) const;
  std::vector<BlobUser> users(const Digest& digest) const;
  /// `hold`: how long the blob is left alone where this was its last one; none: an entry without a hold (RemoveRef).
  void unref(const Digest& digest, const RefName& ref, std::optional<Duration> hold, bool is_charged = false);
  void remove_ref(const Digest& digest, const RefName& name, std::optional<Duration> hold, bool is_charged);
  /// The repository has the blob from now on, whether a manifest of it names it or not; "": every one has.
  void take_in(const Digest& digest, const Repository& repository);
  // Collection (apply_collect.cc).
  /// A task, in place of the one that there may be.
  void plan_collection(const Digest& digest, Duration delay, bool is_kept = false);
  void forget_collection(const Digest& digest);
  void shorten_marks(const Digest& digest, Duration hold);
  void plan_purge(const Digest& digest, const std::string& backend);
  /// Whether a task looks at the blob once its last reference has gone.
  bool is_watched(const Digest& digest) const;
  /// One step to the blob's end; when there is more to do, or none: nothing to wait for.
  std::optional<Duration> collect(const Digest& digest, Duration grace, bool is_kept = false);
  void add_copy_if_short(const Digest& digest, const BlobRow& row, std::uint32_t owners);

  // Repositories.
  std::optional<TagRow> live_tag(const Repository& repository, const TagName& tag) const;
  bool meets(const Expectation& expect, const std::optional<TagRow>& row) const;
  void put_manifest(const PutManifest& command);
  /// The row, the tags and the tasks; not what the lists of referrers and indexes have.
  void push(const PutManifest& command);
  /// Of a manifest without a tag.
  void add_manifest_tasks(const Repository& repository, const Digest& manifest, const TagTasks& tasks,
                          bool is_deleted = false);
  /// The tasks that tell the remotes, and the endpoints among them, what became of the manifest.
  void tell(TaskRow task, const std::vector<std::string>& remotes, const std::optional<Digest>& manifest,
            bool is_deleted);
  /// Of an index: what it lists cannot be deleted before it.
  void keep_listed(const Repository& repository, const Digest& index, const std::vector<Digest>& manifests);
  /// One that is no image of the repository: a blob, an index, or deleted; "": all are.
  std::string other_than_image(const Repository& repository, const std::vector<Digest>& listed) const;
  bool has_manifest(const Repository& repository, const Digest& manifest) const;
  bool check_tags(const std::vector<TagName>& tags, const TagTasks& tasks);
  /// Refuses where one of these tags names another manifest.
  bool may_name(const Repository& repository, const std::vector<TagName>& keep, const Digest& manifest);
  /// `old` is the tag's live row as it stands.
  TagRow write_tag(const Repository& repository, const TagName& tag, const std::optional<TagRow>& old, const Digest& manifest,
                   const TagTasks& tasks, const Provenance& provenance, const TagChange& change);
  bool check_sha512(const std::string& text);
  void name_push(const NamedPush& push, const Digest& manifest);
  void write_tags(const Repository& repository, const std::vector<TagName>& tags, const Digest& manifest, const TagTasks& tasks,
                  const Provenance& provenance, const TagChange& change);
  void note_elsewhere(const Repository& repository, const TagName& tag, const std::optional<Digest>& names);
  /// What the tag named can be had back for so long; zero: not at all.
  void remember_tag(const Repository& repository, const TagName& tag, const TagRow& row, Duration lasts, bool with_manifest);
  std::optional<TagRow> remove_tag(const Repository& repository, const TagName& tag, const TagRow& row, bool tombstone, const TagChange& change);
  void add_remove_refs(const Repository& repository, const Digest& manifest, const ManifestRow& row);

  // Counts and expiry (apply_usage.cc, apply_expiry.cc).
  bool is_counted(const NamedManifest& name) const;
  /// Returns the bytes that it adds.
  std::uint64_t count(const NamedManifest& name, const ManifestRow& row, const std::vector<std::uint64_t>& sizes);
  void uncount(const NamedManifest& name, const ManifestRow& row);
  /// Erases the row once it is empty.
  template <class T>
  void update_count(const T& table, const T::Key& key, auto change) {
    const typename T::Row empty;
    auto row = get(table, key).value_or(empty);
    change(row);
    row == empty ? erase(table, key) : put(table, key, row);
  }
  void note_manifest_pulled(const NamedManifest& name);
  // The record of pulls (apply_pulls.cc).
  void record_last_pull(const ImagePull& pull);
  void record_host_pull(const HostPull& pull, PullRecordRow& record);
  void trim_pulls(const RecordPulls& command, PullRecordRow& record);
  // Quotas (apply_quota.cc).
  /// The repository pays for the blob from now on, instead of any other. REQUIRES: no manifest references it.
  void charge(const Digest& digest, const Repository& repository, std::uint64_t bytes);
  /// Returns what was charged.
  std::optional<GarbageRow> discharge(const Digest& digest);
  /// `bytes`: what the manifest has added to the repository's usage.
  void record_admission(const PutManifest& command, std::uint64_t bytes);
  void release_listed(const DeleteManifest& command, const ManifestRow& index);

  // History (apply_history.cc).
  /// Archives `old` if the digest changes. Returns the new row's move.
  TagMove record_move(const Repository& repository, const TagName& tag, const std::optional<TagRow>& old, const Digest& manifest,
                      const TagChange& change);
  /// Returns the history row's sequence.
  std::uint64_t archive(const Repository& repository, const TagName& tag, const TagRow& row, std::optional<TagChange> deletion);

  // Provenance (apply_provenance.cc).
  /// Refuses unless each tag is absent or was itself imported.
  bool may_import(const Repository& repository, const std::vector<TagName>& tags);
  void renew_manifest(const Retag& command, ManifestRow row);
  /// Erases the row or leaves a tombstone.
  void retire_manifest(const DeleteManifest& command, ManifestRow row);
  void plan_manifest_write_back(const Repository& repository, const Digest& manifest, Duration delay);

  // Versions of tags (apply_versions.cc). `before`: the version row as it stands.
  /// Of the tag's row, which may have been pushed here without one.
  TagVersion version_of(const TagRow& row, const std::optional<TagVersionRow>& before, const PushStamp& here) const;
  /// `named`: what the tag named, if it was there.
  void keep_deleted(const Repository& repository, const TagName& tag, TagVersion version,
                    const std::optional<Digest>& named, const std::vector<std::string>& remotes);

  // Tasks.
  TaskKey add_task(TaskRow row, Duration delay);
  void put_task(const TaskKey& key, const TaskRow& row);
  /// Sees to it that a task will write the tag, as it is now, to its backend.
  void plan_write_back(const Repository& repository, const TagName& tag, bool was_there);
  /// An open task becomes one for the tag as it is now; the next put adds another.
  void close(TaskRow& task);
  /// The task, if its revision is that one; else refuses.
  std::optional<TaskRow> task_at(const TaskKey& key, std::uint64_t revision);
  /// Tells the row that names the task; none: it has ended.
  void moved(const TaskRow& task, const TaskKey& from, std::optional<TaskKey> to);
  void sweep_peers(std::size_t rows_max);

  ApplyContext at_;  // its index includes the shard's revision base
  kv::Overlay& writes_;
  const ShardRows rows_;  // reads through writes_
  const Rules& rules_;
  Outcome out_;
  std::uint32_t ordinal_ = 0;
  std::vector<NamedPeer> peers_;
  bool tasks_due_ = false;
  std::vector<std::string> changed_settings_;
  const ToldDelete* told_ = nullptr;  // of the delete that is being applied
  std::vector<Digest> released_;      // by that delete, each index before what it lists
};

}  // namespace kraken::metadata::state
