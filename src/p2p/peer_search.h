#pragma once
// Downloads while no node responds. The agents that this host has met replace the tracker, and one of them supplies the
// metainfo. No node vouches for that, so only the digest of the whole blob proves its bytes. A part of the scheduler
// (scheduler_impl.h).

#include "src/p2p/dialer.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {

class PeerSearch {
 public:
  PeerSearch(Context& context, Announcer* announcer, const Suspects& suspects, Contacts& contacts, Sessions& sessions,
             Dialer& dialer)
      : context_(context),
        announcer_(announcer),
        suspects_(suspects),
        contacts_(contacts),
        sessions_(sessions),
        dialer_(dialer) {}

  /// As Scheduler::download_from_contacts.
  net::Task<SessionPtr> find_among_contacts(std::string ns, Digest digest);
  /// Lets a download go on without a tracker.
  void turn_to(const SessionPtr& session, const std::vector<PeerInfo>& agents);

 private:
  struct Search;
  net::Task<void> query(PeerInfo peer, std::shared_ptr<Search> search);

  Context& context_;
  Announcer* const announcer_;
  const Suspects& suspects_;
  Contacts& contacts_;
  Sessions& sessions_;
  Dialer& dialer_;
};

}  // namespace kraken::p2p
