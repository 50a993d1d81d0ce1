#pragma once
// HashFeed: the description of a blob while its piece hashes become known. One writer, many readers. Threads: any.

#include <mutex>

#include "src/core/torrent_info.h"
#include "src/net/event.h"
#include "storage/blob/store.h"

namespace kraken::blobs {

class HashFeed {
 public:
  /// How long a query that `waits` is held.
  static constexpr Duration kPollMax = std::chrono::seconds(1);

  /// The first update starts the feed, and one that is not growing completes it. Fails as TorrentInfo::extend.
  Result<> publish(TorrentInfo update);
  void end(Error error);
  /// kPending if nothing is published within a moment.
  net::Task<TorrentInfo> read(HashQuery query);
  std::uint32_t hashes() const;

 private:
  net::Event changed_;
  mutable std::mutex mutex_;
  std::optional<TorrentInfo> info_;
  std::optional<Error> error_;
};

/// An upload of which this node is the swarm's source. Its feed always ends with kConflict: the blob is then stored or
/// has failed, and readers must look for it again.
struct GrowingBlob {
  TorrentInfo layout;  // without hashes
  std::shared_ptr<blob::Upload> upload;
  HashFeed feed;
};

}  // namespace kraken::blobs
