#pragma once
// From the pieces on disk to a verified blob. With piece hashes, only what an earlier download left has to be read.
// Without them, the whole file is read back in order while later pieces arrive, and kept only if it matches. A part of
// the scheduler (scheduler_impl.h).

#include "src/p2p/planner.h"
#include "src/p2p/sessions.h"

namespace kraken::p2p {

class Verifier {
 public:
  Verifier(Context& context, Suspects& suspects, Planner& planner, Sessions& sessions)
      : context_(context), suspects_(suspects), planner_(planner), sessions_(sessions) {}

  net::Task<void> verify(const SessionPtr& session) {
    return session->is_hashed() ? check_loop(session) : hash_loop(session);
  }

 private:
  net::Task<void> hash_loop(SessionPtr session);
  net::Task<void> check_loop(SessionPtr session);
  net::Task<void> finish(SessionPtr session);

  Context& context_;
  Suspects& suspects_;
  Planner& planner_;
  Sessions& sessions_;
};

}  // namespace kraken::p2p
