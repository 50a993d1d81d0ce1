#pragma once
// Which pieces a download wants at the moment: all, its readers' ranges, or a window ahead of its readers. Never one
// whose hash is still unknown. A part of the scheduler (context.h).

#include "src/p2p/context.h"

namespace kraken::p2p {

class Planner : Part {
 public:
  using Part::Part;

  /// Tells the swarm which pieces are wanted.
  void plan(const SessionPtr& session);
  void note_demand(const SessionPtr& session, Interest interest);
  void choose_filling();

 private:
  /// Returns the pieces that the readers need next, and erases others to make room.
  static Bitfield move_window(Session& session);

  std::weak_ptr<Session> filling_;  // in the background
  MonotonicTime demanded_at_{};     // a client last waited for something
};

}  // namespace kraken::p2p
