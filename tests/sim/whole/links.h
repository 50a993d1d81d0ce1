#pragma once
// The paths between machines: their delays, congestion and partitions. sockets.h builds connections on them.

#include <vector>

#include "tests/sim/whole/options.h"

namespace kraken::sim::whole {

class Links {
 public:
  Links(const EventQueue& events, Random& random, size_t nodes)
      : events_(events), random_(random), nodes_(nodes), links_(nodes * nodes) {}

  Link quality;

  /// When something that is sent now arrives, unless the link is cut.
  Time arrival(size_t from, size_t to);
  bool cut(size_t from, size_t to) const { return links_[from * nodes_ + to].cut; }
  bool open_both(size_t one, size_t other) const { return !cut(one, other) && !cut(other, one); }
  void set_cut(size_t from, size_t to, bool is_cut) { links_[from * nodes_ + to].cut = is_cut; }
  /// Holds everything back until then.
  void clog(size_t from, size_t to, Time until) { links_[from * nodes_ + to].clogged_until = until; }
  void heal() { links_.assign(links_.size(), {}); }
  /// Only nodes on the same side reach each other. A node may be on both.
  void split(const std::vector<bool>& left, const std::vector<bool>& right);

 private:
  struct State {
    bool cut = false;
    Time clogged_until{};
  };

  const EventQueue& events_;
  Random& random_;
  size_t nodes_;
  std::vector<State> links_;
};

}  // namespace kraken::sim::whole
