#include "src/core/pattern_set.h"

#include <algorithm>

namespace kraken {
namespace {

constexpr std::uint16_t kWithinComponent = 256;
constexpr std::uint16_t kAnything = 257;

}  // namespace

PatternSet::Id PatternSet::add(std::string_view pattern) { return insert(pattern, kWithinComponent); }
PatternSet::Id PatternSet::add_glob(std::string_view pattern) { return insert(pattern, kAnything); }

PatternSet::Id PatternSet::insert(std::string_view pattern, std::uint16_t single_star) {
  Id at = 0;
  while (!pattern.empty()) {
    const std::size_t stars = std::min(pattern.find_first_not_of('*'), pattern.size());
    std::uint16_t symbol = static_cast<unsigned char>(pattern.front());
    if (stars > 0) symbol = stars == 1 ? single_star : kAnything;
    pattern.remove_prefix(std::max<std::size_t>(stars, 1));

    Id child = nodes_[at].first_child;
    while (child != 0 && nodes_[child].symbol != symbol) child = nodes_[child].next_sibling;
    if (child == 0) {
      child = static_cast<Id>(nodes_.size());
      nodes_.push_back({.next_sibling = nodes_[at].first_child, .symbol = symbol});
      nodes_[at].first_child = child;
    }
    at = child;
  }
  nodes_[at].ends_pattern = true;
  return at;
}

/// A wildcard may match nothing, so it is entered together with its parent.
void PatternSet::enter(Id node, std::vector<Id>& states) const {
  states.push_back(node);
  for (Id child = nodes_[node].first_child; child != 0; child = nodes_[child].next_sibling)
    if (nodes_[child].symbol >= kWithinComponent) states.push_back(child);
}

std::vector<PatternSet::Id> PatternSet::matches(std::string_view text) const {
  std::vector<Id> states;
  std::vector<Id> next;
  enter(0, states);
  for (const char c : text) {
    next.clear();
    for (const Id state : states) {
      const Node& node = nodes_[state];
      if (node.symbol == kAnything || (node.symbol == kWithinComponent && c != '/')) next.push_back(state);
      for (Id child = node.first_child; child != 0; child = nodes_[child].next_sibling)
        if (nodes_[child].symbol == static_cast<unsigned char>(c)) enter(child, next);
    }
    if (next.empty()) return {};
    if (next.size() > 1) {
      std::ranges::sort(next);
      next.erase(std::ranges::unique(next).begin(), next.end());
    }
    states.swap(next);
  }
  std::erase_if(states, [this](Id state) { return !nodes_[state].ends_pattern; });
  return states;
}

}  // namespace kraken
