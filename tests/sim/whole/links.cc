#include "tests/sim/whole/links.h"

#include <algorithm>

namespace kraken::sim::whole {

Time Links::arrival(size_t from, size_t to) {
  Time delay = quality.delay_min + up_to(random_, quality.delay_max - quality.delay_min);
  if (random_.chance(quality.slow)) delay += up_to(random_, quality.slow_max);
  return std::max(events_.now(), links_[from * nodes_ + to].clogged_until) + delay;
}

void Links::split(const std::vector<bool>& left, const std::vector<bool>& right) {
  for (size_t a = 0; a < nodes_; a++)
    for (size_t b = 0; b < nodes_; b++) set_cut(a, b, !((left[a] && left[b]) || (right[a] && right[b])));
}

}  // namespace kraken::sim::whole
