#pragma once
// The records of blobs, with their holders and references, as `Client::blobs`. Threads: any loop.

#include <optional>
#include <string>
#include <vector>

#include "src/node/metadata/port.h"
#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/queries.h"

namespace kraken::metadata {

class Client;

using state::BlobRow;
using state::BlobState;
using state::Holder;
using state::PushId;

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

struct ArrivalOptions {
  bool is_kept = false;     // the blob stays even if no manifest references it
  bool is_charged = false;  // see state::ArriveIn
};

class BlobRows {
 public:
  explicit BlobRows(Client& client) : client_(client) {}

  net::Task<BlobFound> get(Digest digest, bool with_metainfo = false, Read read = Read::kLinearizable);
  /// Reads the record for a repository, which may have deleted the blob or never had it.
  net::Task<BlobFound> get_in(Repository repository, Digest digest, Read read = Read::kLinearizable);
  /// Tries a replica first, because metainfo never changes. kNotFound.
  net::Task<MetaInfo> get_metainfo(Digest digest);
  /// Returns at most state::kMembersShown repositories that have the blob. One that all may read may have none.
  net::Task<std::vector<Repository>> get_members(Digest digest);
  /// See state::GetBlobUsers.
  net::Task<std::vector<state::BlobUser>> get_users(Digest digest, Repository from = {}, bool first_only = false,
                                                    Read read = Read::kLinearizable);
  /// Returns what keeps the blob.
  net::Task<state::NeedsAnswer> get_needs(Digest digest);
  /// Returns the task that deletes the blob from that backend. Without one, no delete can take effect there.
  net::Task<std::optional<state::TaskKey>> get_purge(Digest digest, std::string backend);
  net::Task<state::BlobsAnswer> list(ShardId shard, state::ListBlobs query, Read read = Read::kLinearizable);
  net::Task<state::UnneededAnswer> list_unneeded(ShardId shard, state::ListUnneeded query, Read read = Read::kLocal);

  /// Returns the record, and makes it live again if it was condemned. kNotFound: there is none, or it is still
  /// arriving.
  net::Task<BlobRow> touch(Digest digest);
  net::Task<BlobRow> touch_in(Repository repository, Digest digest);
  /// Gives the repository a blob that the cluster has. kNotFound.
  net::Task<BlobRow> mount(Repository repository, Digest digest);
  /// Begins a push. No file may be renamed into blobs/ before this returns. A retry is safe.
  net::Task<BlobRow> arrive(Digest digest, PushId push, std::optional<Repository> repository = std::nullopt,
                            ArrivalOptions options = {});
  /// kConflict: the push must begin again at `arrive`. kTooLarge: it has more than kPiecesMax pieces.
  net::Task<BlobCommitted> commit(state::Commit command);
  /// Adds a holder. kConflict: a holder has left since, so the file stays without being recorded. kNotFound.
  net::Task<BlobRow> enter(Digest digest, Holder holder, std::uint64_t generation);
  /// The store may unlink its file only after this has succeeded. kConflict: keep the file and read again. kNotFound.
  net::Task<BlobRow> leave(Digest digest, StoreId store, std::uint64_t generation, std::vector<StoreId> owners);
  net::Task<BlobRow> lost(Digest digest, StoreId store, std::uint32_t owners);
  net::Task<BlobRow> suspect(Digest digest, StoreId store);
  net::Task<BlobRow> backed(Digest digest, std::string backend);
  /// Records that the backend has lost the blob.
  net::Task<BlobRow> unbacked(Digest digest, std::string backend);
  /// Deletes the blob from all repositories at once. kConflict: it has references or marks. kNotFound.
  net::Task<> remove(Digest digest);
  /// Deletes the blob from one repository. kConflict names a manifest that needs it. kNotFound.
  net::Task<> remove_in(Repository repository, Digest digest);
  /// Removes one manifest's reference. A retry is safe.
  net::Task<> unref(Digest digest, state::RefName ref);
  /// Runs a task of kind kCollect. Returns the record, unless it has gone.
  net::Task<std::optional<BlobRow>> collect(state::Task task, std::optional<Duration> grace = {});

 private:
  net::Task<BlobRow> renew(std::optional<Repository> in, Digest digest);

  Client& client_;
};

}  // namespace kraken::metadata
