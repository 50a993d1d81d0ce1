#pragma once
// Announces downloads, and follows growing blobs: the source learns of new pieces from its store, and a downloader gets
// their hashes from a tracker. A part of the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class Tracking : Part {
 public:
  using Part::Part;

  net::Task<void> follow_store(SessionPtr session);
  net::Task<void> follow_tracker(SessionPtr session);
  net::Task<void> announce(SessionPtr session, bool complete);

 private:
  Result<> apply(const SessionPtr& session, TorrentInfo update);
};

}  // namespace kraken::p2p
