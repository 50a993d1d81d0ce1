#pragma once
// From the pieces on disk to a verified blob. With piece hashes, only what an earlier download left has to be read.
// Without them, the whole file is read back in order while later pieces arrive, and kept only if it matches. A part of
// the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class Verifier : Part {
 public:
  using Part::Part;

  net::Task<void> hash_loop(SessionPtr session);
  net::Task<void> check_loop(SessionPtr session);
  /// Who sent pieces of a download of this blob that came out wrong.
  std::set<PeerId> suspects_of(const Digest& digest) const {
    return suspects_.contains(digest) ? suspects_.at(digest) : std::set<PeerId>();
  }
  void forget_suspects(const Digest& digest) { suspects_.erase(digest); }

 private:
  net::Task<void> finish(SessionPtr session);

  std::map<Digest, std::set<PeerId>> suspects_;
};

}  // namespace kraken::p2p
