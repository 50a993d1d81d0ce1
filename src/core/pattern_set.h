#pragma once
// Matches text against many wildcard patterns in one pass. The patterns form a trie that runs as a nondeterministic
// automaton, so those that diverge from the text cost nothing. Threads: constant once built.

#include <cstdint>
#include <string_view>
#include <vector>

namespace kraken {

class PatternSet {
 public:
  using Id = std::uint32_t;

  /// `*` matches anything but '/', and `**` anything. Equal patterns get the same ID.
  Id add(std::string_view pattern);
  /// Adds a pattern in which `*` also matches '/'.
  Id add_glob(std::string_view pattern);
  std::vector<Id> matches(std::string_view text) const;

 private:
  struct Node {
    Id first_child = 0;  // 0, the root, stands for none
    Id next_sibling = 0;
    std::uint16_t symbol = 0;  // a byte or a wildcard
    bool ends_pattern = false;
  };

  Id insert(std::string_view pattern, std::uint16_t single_star);
  void enter(Id node, std::vector<Id>& states) const;

  std::vector<Node> nodes_{Node{}};
};

}  // namespace kraken
