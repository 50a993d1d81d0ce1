#pragma once
// Downloads while no node responds. The agents that this host has met replace the tracker, and one of them supplies the
// metainfo. No node vouches for that, so only the digest of the whole blob proves its bytes. A part of the scheduler
// (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class PeerSearch : Part {
 public:
  using Part::Part;

  net::Task<std::shared_ptr<Download>> download_from_contacts(std::string ns, Digest digest);
  net::Task<Message> answer_query(Handshake query);
  /// Lets a download go on without a tracker.
  void turn_to(const SessionPtr& session, const std::vector<PeerInfo>& agents);

 private:
  struct Search;
  net::Task<void> query(PeerInfo peer, std::shared_ptr<Search> search);
};

}  // namespace kraken::p2p
