#pragma once
// Typed reads and writes of the replicated metadata, each sent to its shard. The client knows rows and commands. The
// rules for tags and manifests are above it, in src/node/catalog.
//
// Reads are linearizable by default. After kUnavailable, kOverloaded or kDeadlineExceeded nothing has changed. After
// kOutcomeUnknown a write may have happened, and a read tells.
// Threads: any loop. The client outlives its calls, and what it is given outlives the client.

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "src/core/block_list.h"
#include "src/core/request_info.h"
#include "src/node/metadata/blob_rows.h"
#include "src/node/metadata/state/codec.h"
#include "src/node/metadata/state/outcome.h"
#include "src/node/metadata/tag_rows.h"
#include "src/node/metadata/task_rows.h"

namespace kraken::metadata {

using state::Expectation;
using state::Origin;
using state::Provenance;
using state::TagTasks;

class QuorumLack;  // available.h
class Settings;    // settings.h

/// Background work that a backup, a restore or an upgrade holds back.
struct Pauses {
  std::string_view deletion = {};  // why garbage collection and retention wait; empty: they do not
  bool outbound = false;           // write-back, replication and webhooks
  /// Only an upgrade holds deletion back, and `kraken gc run` ends that.
  bool awaits_gc_run = false;
};

/// What a node knows about its cluster as a whole. The defaults describe one in which nothing is under way.
class ClusterState {
 public:
  virtual ~ClusterState() = default;
  /// The id by which other clusters know this one. It is empty until the cluster has formed.
  virtual std::string cluster_id() const { return {}; }
  virtual Result<> may_propose() const { return {}; }
  virtual bool is_upgrade_finished() const { return true; }
  virtual bool references_lost() const { return false; }
  virtual Pauses pauses() const { return {}; }
};
inline const ClusterState kSteadyCluster{};

struct ClientOptions {
  Duration read_deadline = std::chrono::seconds(6);
  Duration write_deadline = std::chrono::seconds(10);
  /// The longest election timeout (available.h).
  Duration election_max = std::chrono::seconds(1);
  /// Gives 64 random bits for push ids. If it is empty, the kernel does.
  std::function<std::uint64_t()> random = {};
  const ClusterState* cluster = &kSteadyCluster;
  /// Whether a repository may read and reference only its own blobs (state/members.h).
  bool members_only = false;
  /// How long a blob that nothing needs is left alone.
  Duration hold = state::kHold;
  /// How long a condemned blob can still be renewed.
  Duration grace = state::kGrace;
  /// The backends from which collected blobs are deleted too, as records name them.
  std::vector<std::string> purged_backends = {};
  /// Dates pushes and deletes. If it is null, rows get no provenance.
  const Clock* clock = nullptr;
};

class Client {
 public:
  Client(Port& port, Shards shards, const BlockList& blocks, ClientOptions options = {});
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  TagRows tags{*this};
  ManifestRows manifests{*this};
  BlobRows blobs{*this};
  TaskRows tasks{*this};
  Settings settings();

  const Shards& shards() const { return shards_; }
  const ClientOptions& options() const { return options_; }
  const BlockList& blocks() const { return blocks_; }
  bool members_only() const { return options_.members_only; }
  /// How long the value of a deleted tag is remembered. Its blobs stay at least that long.
  Duration remembers() const { return options_.hold + options_.grace; }

  /// Whether every node knows what is marked as new (state/wire.h). Features ask nothing else about versions.
  bool is_upgrade_finished() const { return options_.cluster->is_upgrade_finished(); }
  /// Fails with kUnavailable and the reason while this node proposes nothing.
  Result<> may_propose() const { return options_.cluster->may_propose(); }
  /// Whether a quorum was lost for good. References may then be missing, so nothing is deleted for lack of them.
  bool references_lost() const { return options_.cluster->references_lost(); }
  Pauses pauses() const { return options_.cluster->pauses(); }

  /// The id of this cluster and the current time.
  PushStamp here() const;
  // The next three return an empty value if there is no clock.
  /// Dates a client's push or delete that happens now.
  Provenance local_change() const;
  /// Dates one that another cluster made at `time_ms`.
  Provenance replicated_change(std::uint64_t time_ms) const;
  /// Describes a change for the tag's history. `usual` applies unless the request has an action.
  state::TagChange tag_change(TagAction usual, const RequestInfo& request = {}) const;
  /// An id for an upload's mark, which needs no time.
  PushId new_mark() const;
  PushId new_push(Duration repository_time) const;

  /// Advances the shard's replicated time, and returns it.
  net::Task<Duration> tick(ShardId shard);
  /// The shard's replicated time at this node's last proposal, if that was within ten minutes.
  std::optional<Duration> recent_time(ShardId shard) const;
  net::Task<Duration> time(ShardId shard, Read read = Read::kLocal);
  net::Task<> announce(ShardId shard, state::PeerBatch batch);
  net::Task<state::PeersAnswer> list_peers(ShardId shard, state::ListPeers query, Read read = Read::kLocal);

  /// Proposes the command in its own shard. A refusal comes back as a value. The result is kUnavailable if the command,
  /// or a field that it uses, is new and the upgrade is not finished.
  /// C is an alternative of state::Command. That variant takes seconds to compile in each file that moves one.
  template <class C>
  net::Task<state::Outcome> propose(const C& command) {
    return propose_to(command.shard_key().shard(shards_), command);
  }
  template <class C>
  net::Task<state::Outcome> propose_to(std::optional<ShardId> shard, const C& command) {
    return submit(shard, C::kWire.name, state::codec::encoding_of(command).is_new,
                  state::codec::encode_message(command));
  }
  /// Sends an encoded query, for ask() of client_ask.h.
  net::Task<std::string> query(ShardId shard, std::string query, Read read);

 private:
  friend class Available;
  friend class TagRows;
  /// Every proposal passes through here, so none reaches a log that some node cannot read.
  net::Task<state::Outcome> submit(std::optional<ShardId> shard, std::string_view name, bool is_new,
                                   std::string command);

  Port& port_;
  Shards shards_;
  const BlockList& blocks_;
  ClientOptions options_;
  std::shared_ptr<QuorumLack> lack_;
  struct SeenTime {
    Duration replicated;
    MonotonicTime at;
  };
  mutable std::mutex mutex_;
  std::map<ShardId, SeenTime> seen_times_;  // guarded by mutex_
};

}  // namespace kraken::metadata
