#pragma once
// Sends a blob to a registry, unless it is there or can be mounted. Not every registry takes chunks, so a blob goes in
// one request, as docker sends it. Chunks, which resume after a failure, are for large blobs to Kraken, and for body
// size limits. Threads: the executor's loop. What is passed to the constructor outlives it.

#include <map>
#include <set>
#include <string>

#include "src/base/metrics.h"
#include "src/net/transfer_slots.h"
#include "src/node/replication/content.h"
#include "src/node/replication/remotes.h"
#include "src/node/replication/server.h"

namespace kraken::replication {

class Uploads {
 public:
  Uploads(const Remote& remote, Server& server, const Content& content, metrics::Counter& bytes)
      : remote_(remote), server_(server), content_(content), bytes_(bytes) {}

  /// Of several that send one blob at the same time, the others wait, and find it there. kPending: this cluster does
  /// not have it now. `name` is what the manifest calls it.
  net::Task<void> send(Repository repository, Digest digest, DigestName name);
  /// The registry is a Kraken cluster: it takes chunks, and a small blob with the request that starts its upload.
  void expect_kraken();

 private:
  using Session = backend::UploadSession;
  using Upload = std::pair<Repository, Digest>;
  net::Task<void> send_missing(Repository repository, Digest digest, DigestName name, std::uint64_t size);
  /// In one request if there is no `chunk_bytes`.
  net::Task<void> upload(Repository repository, Digest digest, DigestName name, std::uint64_t size,
                         std::optional<std::uint64_t> chunk_bytes);
  /// Continues a broken session, mounts the blob, or starts a session. Returns none if the blob has arrived.
  net::Task<std::optional<Session>> begin(Repository repository, Digest digest, DigestName name, std::uint64_t size);
  /// Another repository in which the registry probably has the blob.
  net::Task<std::optional<Repository>> mount_source(Repository repository, Digest digest, std::uint64_t size) const;
  /// Sends all that the session lacks, and continues after a broken request.
  net::Task<void> send_rest(Session& session, Digest digest, std::uint64_t size, std::uint64_t chunk_bytes);
  net::Task<void> send_chunk(Session& session, Digest digest, std::uint64_t bytes);
  /// Commits the session, with the rest of the blob as the body.
  net::Task<void> finish(Session& session, Digest digest, DigestName name, std::uint64_t size);

  const Remote& remote_;
  Server& server_;
  const Content& content_;
  metrics::Counter& bytes_;
  std::optional<std::uint64_t> chunk_bytes_;  // that the registry has taken
  bool is_kraken_ = false;
  net::TransferSlots slots_{16};  // of all images
  std::set<Digest> busy_;
  net::Event less_busy_;
  std::map<Upload, Session> broken_;   // sessions to go on with; at most kBrokenMax
  std::map<Digest, Repository> sent_;  // where the registry has it: from there it mounts; at most kSentMax
};

}  // namespace kraken::replication
