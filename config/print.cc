#include <algorithm>
#include <array>
#include <string>

#include "config/load.h"
#include "config/exposure.h"
#include "config/expression.h"
#include "config/options.h"
#include "config/shared.h"
#include "src/core/digest.h"

namespace kraken::config {
namespace {

template <class C>
Tree printed_tree(const C& config, const std::vector<Option<C>>& options) {
  Tree tree;
  for (const Option<C>& option : options) tree.at_path(option.path) = option.get(config);
  return tree;
}

}  // namespace

std::string print(const NodeConfig& config) {
  // Not in the option's getter, because shared_values must keep agreeing with other releases.
  NodeConfig shown = config;
  for (NotifiedEndpoint& endpoint : shown.notifications.endpoints) endpoint.url = without_secrets(endpoint.url);
  // Uber Kraken's lists are printed as `match`, where an expression says where it starts.
  for (auto* remotes : {&shown.remotes, &shown.build_index.remotes})
    for (Remote& remote : *remotes)
      for (std::string& expression : remote.match)
        if (!check_search_expression(expression)) expression = ".*(?:" + expression + ")";
  Tree tree = printed_tree(shown, node_options());
  drop_implied(tree, config);
  return to_yaml(tree);
}

std::string print(const AgentConfig& config) { return to_yaml(printed_tree(config, agent_options())); }

std::map<std::string, std::string> shared_values(const NodeConfig& config) {
  static constexpr std::array kSharedKeys{"access.issuers", "access.rules", "backends", "backup.schedule", "build_index.backends", "build_index.remotes",
                                          "gc.hold", "hashring.hash", "hashring.max_replica", "metainfogen.piece_lengths", "notifications.endpoints",
                                          "origin.backends", "p2p.access", "protect", "registry.mirrors", "registry.names", "registry.passthrough", "registry.sparse_indexes", "remotes", "retention"};
  std::map<std::string, std::string> values{{"access", config.access.is_on() ? "on" : "off"}};
  for (const Option<NodeConfig>& option : node_options()) {
    if (std::find(kSharedKeys.begin(), kSharedKeys.end(), option.path) == kSharedKeys.end()) continue;
    const Tree value = option.get(config);
    if (value.kind == Tree::Kind::kScalar) {
      values[option.path] = value.scalar;
    } else if (!value.list.empty() || !value.map.empty()) {
      Tree document;
      document.at_path(option.path) = value;
      values[option.path] = "checksum " + Digest::of(to_yaml(document)).hex().substr(0, 8);
    }
  }
  return values;
}

}  // namespace kraken::config
