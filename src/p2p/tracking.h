#pragma once
// Announces downloads, and follows growing blobs: the source learns of new pieces from its store, and a downloader gets
// their hashes from a tracker. A part of the scheduler (scheduler_impl.h).

#include "src/p2p/peer_search.h"
#include "src/p2p/planner.h"

namespace kraken::p2p {

class Tracking {
 public:
  Tracking(Context& context, Announcer* announcer, const Contacts& contacts, Planner& planner, Sessions& sessions,
           Links& links, PeerSearch& search)
      : context_(context),
        announcer_(announcer),
        contacts_(contacts),
        planner_(planner),
        sessions_(sessions),
        links_(links),
        search_(search) {}

  static net::Task<void> follow_store(SessionPtr session);
  net::Task<void> follow_tracker(SessionPtr session);
  net::Task<void> announce(SessionPtr session, bool complete);

 private:
  Result<> apply(const SessionPtr& session, TorrentInfo update);

  Context& context_;
  Announcer* const announcer_;
  const Contacts& contacts_;
  Planner& planner_;
  Sessions& sessions_;
  Links& links_;
  PeerSearch& search_;
};

}  // namespace kraken::p2p
