#pragma once
// Finds the items whose repository patterns match a name, at a cost that does not grow with the others.
// Threads: constant once built.

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "src/core/pattern_set.h"

namespace kraken {

template <class T>
class PatternIndex {
 public:
  void add(const std::vector<std::string>& patterns, T item) {
    for (const std::string& pattern : patterns) positions_[set_.add(pattern)].push_back(items_.size());
    items_.push_back(std::move(item));
  }

  /// In the order in which they were added.
  std::vector<const T*> matching(std::string_view name) const {
    std::vector<const T*> found;
    if (items_.empty()) return found;
    for (const PatternSet::Id id : set_.matches(name))
      for (const std::size_t position : positions_.at(id)) found.push_back(&items_[position]);
    std::ranges::sort(found);
    found.erase(std::ranges::unique(found).begin(), found.end());
    return found;
  }

  const std::vector<T>& all() const { return items_; }

 private:
  std::vector<T> items_;
  PatternSet set_;
  std::map<PatternSet::Id, std::vector<std::size_t>> positions_;
};

}  // namespace kraken
