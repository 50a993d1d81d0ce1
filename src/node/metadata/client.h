#pragma once
// The metadata as every role uses it: typed reads and writes over a Port, each in the shard it belongs to.
//
// Reads are linearizable unless told otherwise. Errors: kUnavailable, kOverloaded and kDeadlineExceeded (nothing was
// changed, try again), kOutcomeUnknown (a write may have happened: read), and those named at each call. A lost
// compare-and-swap is no error but a value, since the winner comes with it.
// Pushing a manifest or putting a tag is one function of its own: manifest_push.h.
// Threads: any loop; the object is immutable but for its random numbers. Must outlive its calls; the Port must outlive
// it.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/core/block_list.h"
#include "src/core/digest_name.h"
#include "src/core/request_info.h"
#include "src/node/metadata/port.h"
#include "src/node/metadata/state/codec.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/outcome.h"
#include "src/node/metadata/state/queries.h"
#include "src/node/metadata/state/shards.h"

namespace kraken::metadata {

using state::BlobRow;
using state::BlobState;
using state::Expectation;
using state::Holder;
using state::ManifestRow;
using state::PushId;
using state::Origin;
using state::Provenance;
using state::TagRow;
using state::TagTasks;

/// Something that other clusters may have to hear of.
struct Change {
  Repository repository;
  std::string reference;     // a tag, or the digest of a manifest without one
  bool has_subject = false;  // a signature or the like: it goes where its subject went
  bool is_delete = false;
  std::string from = {};     // the id of the cluster that told us: it is not told again
  RequestInfo request = {};
};

/// Manifests that an index names, and of which the cluster has no more than that. The index goes to this repository, under these references.
struct MissingImages {
  Repository repository;
  std::vector<std::string> references;
  std::vector<Digest> manifests;
};

class Importer;  // catalog.h
class QuotaPort;  // quota_port.h
class Settings;  // settings.h

struct ClientOptions {
  Duration read_deadline = std::chrono::seconds(6);
  Duration write_deadline = std::chrono::seconds(10);
  /// The longest election timeout (available.h).
  Duration election_max = std::chrono::seconds(1);
  /// 64 random bits for push ids; empty: the kernel's.
  std::function<std::uint64_t()> random = {};
  /// Asked before each proposal, which fails with its error. Empty: yes.
  std::function<Result<>()> may_propose = {};
  /// See Client::is_upgrade_finished. Empty: yes.
  std::function<bool()> is_upgrade_finished = {};
  /// Whether a quorum was lost for good, so that references may be gone whose manifests are there: then nothing is deleted because nothing
  /// refers to it. Empty: no.
  std::function<bool()> references_lost = {};
  /// Background work that a backup, a restore or an upgrade holds back. Empty: none.
  struct Pauses {
    std::string_view deletion = {};  // why garbage collection and retention wait; empty: they do not
    bool outbound = false;  // write-back, replication and webhooks
  };
  std::function<Pauses()> pauses = {};
  /// Whether a repository reads, and its manifests name, only blobs that it has (state/members.h). Else all that the cluster has.
  bool members_only = false;
  /// How long a blob that nothing needs any more, or not yet, is left alone.
  Duration hold = state::kHold;
  /// How long it can then still be had back by whoever was told that it is there.
  Duration grace = state::kGrace;
  /// The backends that collected blobs leave too, as records name them.
  std::vector<std::string> purged_backends = {};
  /// Whether an index there may name manifests that the cluster does not have. Empty: nowhere.
  std::function<bool(const Repository&)> sparse_indexes = {};
  /// Whether a backend may have this tag, or without one the repository's manifests. Empty: none has.
  struct Backing {
    bool hides = false;   // deletes leave tombstones
    bool writes = false;  // pushes are written back
    std::string_view blobs = {};  // the backend of its blobs, as records name it
  };
  std::function<Backing(const Repository&, const std::optional<TagName>&)> backing = {};
  /// What must not happen to such a tag once it is there; without a tag, to any of the repository's. Empty: everything may.
  struct Protection {
    bool from_overwrite = false;
    bool from_delete = false;
  };
  std::function<Protection(const Repository&, const std::optional<TagName>&)> protects = {};
  /// The remotes that hear of a change. Empty: there are none.
  std::function<std::vector<std::string>(const Change&)> remotes = {};
  /// Gets them from other clusters, with all that they name. Its answer: why some cannot be had; "": none is missing any more, or nobody is
  /// asked. kUnavailable: they may be there, and the push has to come again. Empty: there is nobody to ask.
  std::function<net::Task<std::string>(MissingImages)> from_remotes = {};
  /// This cluster's id, as others know it (PushStamp::cluster); "" until it has formed. Empty: it never has.
  std::function<std::string()> cluster = {};
  /// Hears in words of each push that another cluster's replaced, or the other way round, where neither could see the other.
  std::function<void(std::string words)> conflict = {};
  /// Brings content from backends into the catalog. Null: there are no backends.
  Importer* importer = nullptr;
  QuotaPort* quotas = nullptr;
  /// Dates pushes and deletes. Null: rows get no provenance.
  const Clock* clock = nullptr;
};

struct TagFound {
  std::optional<TagRow> row;  // none: no such tag
  /// Deleted while a backend may still have it: 404, and must not be read through.
  bool tombstone = false;
  std::optional<DigestName> pushed_as = std::nullopt;  // the manifest's name, where it was pushed with the tag by a SHA-512
  bool is_unconfirmed = false;  // by its upstream, which failed or was slow
};

/// How old a replica's own word may be (port.h).
struct Staleness {
  std::uint64_t index = 0;
  Duration age{};
  std::optional<Duration> known_age() const { return age == Duration::max() ? std::nullopt : std::optional(age); }
};

struct StaleTag {
  TagFound found;
  Staleness how;
};

struct ManifestFound {
  std::optional<ManifestRow> row;
  std::optional<ManifestRow> tombstone = std::nullopt;
};

/// Of a conditional write to a tag.
struct [[nodiscard]] TagWritten {
  bool done = false;          // false: the expectation did not hold, nothing was written
  std::optional<TagRow> row;  // done: what was written, none after a delete; else the winner, none if there is no tag
};

struct TagsPage {
  bool repository_known = false;
  std::vector<state::NamedTag> tags;  // in byte order
  bool more = false;
};

struct RepositoriesPage {
  std::vector<Repository> repositories;  // in byte order, over all shards
  bool more = false;
};

struct BlobFound {
  std::optional<BlobRow> row;        // none: a linearizable read found no record
  std::optional<MetaInfo> metainfo;  // where it was asked for and is known
  Duration now{};                    // the shard's replicated time
  bool readable() const { return row && row->readable(); }
};

struct BlobCommitted {
  BlobRow row;
  MetaInfo metainfo;  // the record's: the command's, or the one that was there first
};

class QuorumLack;

class Client {
 public:
  Client(Port& port, Shards shards, const BlockList& blocks, ClientOptions options = {});

  const Shards& shards() const { return shards_; }
  const ClientOptions& options() const { return options_; }
  const BlockList& blocks() const { return blocks_; }
  /// The importer itself needs the client. REQUIRES: before the first request.
  void set_importer(Importer* importer) { options_.importer = importer; }
  void set_quotas(QuotaPort* quotas) { options_.quotas = quotas; }
  /// Null unless a quota covers the repository.
  QuotaPort* quota_of(const Repository& repository) const;
  /// Whether every node knows what is marked as new (state/wire.h). Features ask nothing else about versions.
  bool is_upgrade_finished() const { return !options_.is_upgrade_finished || options_.is_upgrade_finished(); }
  /// kUnavailable, with the reason, while this node proposes nothing.
  Result<> may_propose() const { return options_.may_propose ? options_.may_propose() : Result<>(); }

  // ---- tags and manifests
  net::Task<TagFound> get_tag(Repository repository, TagName tag, Read read = Read::kLinearizable);
  /// What some replica has, with or without a quorum.
  net::Task<StaleTag> get_tag_stale(Repository repository, TagName tag);
  /// `tombstone`: a backend matches, so leave a tombstone and a task that deletes there. kNotFound. kDenied: it is protected.
  net::Task<TagWritten> delete_tag(Repository repository, TagName tag, Expectation expect = {}, bool tombstone = false, RequestInfo request = {});
  /// The backend has the tag no more. Where the tombstone is not of this revision it stays.
  net::Task<> clear_tombstone(Repository repository, TagName tag, std::uint64_t revision);
  /// The first of those after `after`, up to `until`, that are deleted while a backend may have them.
  net::Task<std::vector<std::string>> list_tombstones(Repository repository, std::string after, std::string until);
  /// What a backend last said of a tag that the cluster does not have, as some replica knows it; none: nothing is known, or there is none.
  net::Task<std::optional<Digest>> get_elsewhere(Repository repository, TagName tag);
  /// At most `limit` (and state::kPageMax) after `after`, "" for the first.
  net::Task<TagsPage> list_tags(Repository repository, std::string after, std::uint32_t limit);
  /// Repositories that have a tag, of all shards, merged. kUnavailable if any shard does not answer.
  net::Task<RepositoriesPage> list_repositories(std::string after, std::uint32_t limit);
  net::Task<ManifestFound> get_manifest(Repository repository, Digest manifest, Read read = Read::kLinearizable);
  ClientOptions::Backing backing(const Repository& repository, const std::optional<TagName>& tag) const {
    return options_.backing ? options_.backing(repository, tag) : ClientOptions::Backing{};
  }
  ClientOptions::Protection protection(const Repository& repository, const std::optional<TagName>& tag) const {
    return options_.protects ? options_.protects(repository, tag) : ClientOptions::Protection{};
  }
  /// The tasks of a push with these tags; those for other clusters are added by remotes_of.
  TagTasks tasks_of(const Repository& repository, const std::vector<TagName>& tags) const;
  std::vector<std::string> remotes_of(const Change& change) const;
  /// This cluster, now.
  PushStamp here() const;
  /// For a client's push or delete that happens now. Empty without a clock.
  Provenance local_change() const;
  /// For one that another cluster made at `time_ms`. Empty without a clock.
  Provenance replicated_change(std::uint64_t time_ms) const;
  /// For the history of a tag that changes now. `usual` applies unless the request has an action. Empty without a clock.
  state::TagChange tag_change(TagAction usual, const RequestInfo& request = {}) const;
  bool references_lost() const { return options_.references_lost && options_.references_lost(); }
  ClientOptions::Pauses pauses() const { return options_.pauses ? options_.pauses() : ClientOptions::Pauses{}; }
  /// Whether a repository has only what was pushed or mounted there.
  bool members_only() const { return options_.members_only; }
  Settings settings();
  /// A page of them, in order of digest.
  net::Task<state::ReferrersAnswer> list_referrers(Repository repository, Digest subject, std::optional<Digest> after);
  /// Gives rows to the referrers and indexes that lack them, a thousand manifests at a time.
  net::Task<> index_referrers(Repository repository);
  /// Removes the manifest and the tags that name it; how many tags. kNotFound. kDenied: one of them is protected.
  /// `releases`: under a quota, an index takes along what only it lists.
  net::Task<std::uint32_t> delete_manifest(Repository repository, Digest manifest, bool tombstone = false, RequestInfo request = {}, bool releases = true);
  /// Unless a tag names it, an index lists it, or its subject is there. Whether it went.
  net::Task<bool> delete_unneeded(Repository repository, Digest manifest, bool releases = true);

  // ---- blobs
  net::Task<BlobFound> get_blob(Digest digest, bool with_metainfo = false, Read read = Read::kLinearizable);
  /// HEAD and mount: the record, made live again if it was condemned; it holds for one grace. kNotFound where there is
  /// no record, or only one that is still arriving.
  net::Task<BlobRow> touch(Digest digest);
  /// The same for a reader of this repository, which may have deleted the blob, or never had it.
  net::Task<BlobFound> get_blob_in(Repository repository, Digest digest, Read read = Read::kLinearizable);
  net::Task<BlobRow> touch_in(Repository repository, Digest digest);
  /// The repository takes a blob that is there, whoever has it. kNotFound: it is not.
  net::Task<BlobRow> mount(Repository repository, Digest digest);
  /// Some that have it: state::kMembersShown at most. A blob that every repository has may have none.
  net::Task<std::vector<Repository>> get_members(Digest digest);
  /// See state::GetBlobUsers.
  net::Task<std::vector<state::BlobUser>> get_users(Digest digest, Repository from = {}, bool first_only = false);
  /// From a replica where it is there, which is right for ever, else by a linearizable read. kNotFound.
  net::Task<MetaInfo> get_metainfo(Digest digest);
  /// A push of this blob, into the repository if it is for one, begins; nothing may be renamed into blobs/ before this returns. A retry is
  /// safe. `is_kept`: also where no manifest names it. `is_charged`: as state::ArriveIn has it.
  net::Task<BlobRow> arrive(Digest digest, PushId push, std::optional<Repository> repository = std::nullopt, bool is_kept = false, bool is_charged = false);
  /// kConflict: begin again at arrive. kTooLarge: more than kPiecesMax pieces.
  net::Task<BlobCommitted> commit(state::Commit command);
  /// kConflict: a holder left since, the file stays, unnamed. kNotFound.
  net::Task<BlobRow> enter(Digest digest, Holder holder, std::uint64_t generation);
  /// Only after this succeeded may the store unlink. kConflict: keep the file and read again. kNotFound.
  net::Task<BlobRow> leave(Digest digest, StoreId store, std::uint64_t generation, std::vector<StoreId> owners);
  net::Task<BlobRow> lost(Digest digest, StoreId store, std::uint32_t owners);
  net::Task<BlobRow> suspect(Digest digest, StoreId store);
  net::Task<BlobRow> backed(Digest digest, std::string backend);
  /// It was found to have the blob no more.
  net::Task<BlobRow> unbacked(Digest digest, std::string backend);
  /// Everywhere and at once. kConflict while it has references or marks. kNotFound.
  net::Task<> delete_blob(Digest digest);
  /// The repository has it no more. kConflict names the manifest of the repository that needs it. kNotFound: it has none.
  net::Task<> delete_blob_in(Repository repository, Digest digest);
  /// This manifest needs it no more. A retry is safe.
  net::Task<> unref(Digest digest, state::RefName ref);
  /// A task of kind kCollect. The record as it is then; none: it went.
  net::Task<std::optional<BlobRow>> collect(state::Task task, std::optional<Duration> grace = {});
  /// The task that deletes the blob from that backend; none: no delete can take effect there.
  net::Task<std::optional<state::TaskKey>> get_purge(Digest digest, std::string backend);
  /// How long what a deleted tag named is remembered: as long as its blobs are there in any case.
  Duration remembers() const { return options_.hold + options_.grace; }
  /// A page of the blobs of a shard that nothing needs.
  net::Task<state::UnneededAnswer> list_unneeded(ShardId shard, state::ListUnneeded query, Read read = Read::kLocal);
  /// What keeps it.
  net::Task<state::NeedsAnswer> get_needs(Digest digest);
  net::Task<state::NamesAnswer> get_names(Repository repository, Digest manifest);
  net::Task<state::BlobsAnswer> list_blobs(ShardId shard, state::ListBlobs query, Read read = Read::kLinearizable);

  /// For an upload's mark. Time does not matter there.
  PushId new_mark() const;
  PushId new_push(Duration repository_time) const;

  // ---- tasks
  net::Task<state::TasksAnswer> list_tasks(ShardId shard, state::ListTasks query, Read read = Read::kLocal);
  /// The task as claimed: its new revision. kConflict: somebody else has it; kNotFound: it ended.
  net::Task<state::Task> claim_task(ShardId shard, state::TaskKey key, std::uint64_t revision, std::string claimant,
                                    Duration lasts);
  net::Task<> finish_task(ShardId shard, state::TaskKey key, std::uint64_t revision);
  net::Task<> postpone_task(ShardId shard, state::TaskKey key, std::uint64_t revision, Duration delay,
                            std::string error);
  net::Task<> add_task(ShardId shard, state::TaskRow task, Duration delay = {});
  /// Moves the shard's replicated time and answers it.
  net::Task<Duration> tick(ShardId shard);
  net::Task<Duration> time(ShardId shard, Read read = Read::kLocal);

  // ---- peers
  net::Task<> announce(ShardId shard, state::PeerBatch batch);
  net::Task<state::PeersAnswer> list_peers(ShardId shard, state::ListPeers query, Read read = Read::kLocal);

  // ---- whatever has no name above
  /// A refusal comes back as a value. The shard is the command's own; for commands of any shard, `propose_to`.
  /// kUnavailable if the command, or a field that it uses, is new and the upgrade is not finished.
  /// C is an alternative of state::Command. That variant takes seconds to compile in each file that moves one.
  template <class C>
  net::Task<state::Outcome> propose(const C& command) {
    return propose_to(command.shard_key().shard(shards_), command);
  }
  template <class C>
  net::Task<state::Outcome> propose_to(std::optional<ShardId> shard, const C& command) {
    return submit(shard, C::kWire.name, state::codec::encoding_of(command).is_new, state::codec::encode_message(command));
  }
  /// Sends an encoded query, for ask() of client_ask.h.
  net::Task<std::string> query(ShardId shard, std::string query, Read read);

 private:
  /// Every proposal passes through here, so none reaches a log that some node cannot read.
  net::Task<state::Outcome> submit(std::optional<ShardId> shard, std::string_view name, bool is_new, std::string command);
  /// Proposes the command, as one that other clusters hear of where there are any.
  template <class Delete>
  net::Task<state::Outcome> propose_deletion(Delete command, std::string reference, RequestInfo request = {});
  friend class Available;  // src/node/metadata/available.h
  net::Task<BlobRow> renew(std::optional<Repository> in, Digest digest);
  template <class Q>
  net::Task<typename Q::Answer> ask(ShardId shard, Q query, Read read);

  Port& port_;
  Shards shards_;
  const BlockList& blocks_;
  ClientOptions options_;
  std::shared_ptr<QuorumLack> lack_;
};

}  // namespace kraken::metadata
