#pragma once
// The table of every option: what it is called, what it may be, what it means and when to change it. The loader, the
// printed configuration, the reference page and the JSON schemas are made from it and from nothing else; a default is
// the struct's initialiser, read through `get`. An option whose entries have keys of their own gets them from a
// `fields()` (config/fields.h). Threads: constant after first use.

#include <functional>
#include <string>
#include <vector>

#include "config/config.h"
#include "config/fields.h"

namespace kraken::config {

template <class C>
struct Option {
  std::string path;  // "raft.election_min"
  std::string meaning;
  std::string when;  // when to change it; empty where that is plain
  bool reloads = false;  // a running process takes a changed value (take_reloaded)
  /// Takes the YAML value; the error says what is wrong with it, not where.
  std::function<Result<>(C&, const Tree&)> set;
  std::function<Tree(const C&)> get;
  std::function<bool(const C&, const C&)> same;
  std::function<void(C&, const C&)> copy;
  std::function<Shape()> shape;
};

const std::vector<Option<NodeConfig>>& node_options();
const std::vector<Option<AgentConfig>>& agent_options();

}  // namespace kraken::config
