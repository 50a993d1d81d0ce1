#pragma once
// Which pieces a download wants at the moment: all, its readers' ranges, or a window ahead of its readers. Never one
// whose hash is still unknown. A part of the scheduler (scheduler_impl.h).

#include "src/p2p/session.h"

namespace kraken::p2p {

class Planner {
 public:
  explicit Planner(bool fills_in_background) : fills_in_background_(fills_in_background) {}

  /// Tells the swarm which pieces are wanted.
  void plan(const SessionPtr& session);
  void note_demand(const SessionPtr& session, Interest interest);
  void choose_filling(const std::vector<SessionPtr>& sessions);

 private:
  /// Returns the pieces that the readers need next, and erases others to make room.
  static Bitfield move_window(Session& session);

  const bool fills_in_background_;
  std::weak_ptr<Session> filling_;  // in the background
  MonotonicTime demanded_at_{};     // a client last waited for something
};

}  // namespace kraken::p2p
