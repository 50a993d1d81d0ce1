#include "tools/file_kind.h"

#include "config/tree.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

bool has_nodes_keys(const config::LoadOptions& options) {
  const auto tree = config::read_tree(options.file, options.environment, config::Reading::kLenient);
  if (!tree || tree->find("agent") != nullptr || options.file.filename().string().starts_with("agent")) return false;
  for (const char* key : {"backends", "hashring", "origin", "remotes"})
    if (tree->find(key) != nullptr) return true;
  return false;
}

}  // namespace

bool is_agents_file(const config::LoadOptions& options) {
  const auto node = config::load_node(options);
  const auto agent = load_enrolled_agent(options);
  const bool has_agents_name = options.file.filename().string().starts_with("agent");
  if (!node && !agent) return has_agents_name || node.error().detail.contains("unknown key agent");
  // An agent takes a node's `backends` as a key without effect, which must not hide an error in them.
  if (!node) return !has_nodes_keys(options);
  if (!agent) return false;
  if (agent->warnings.size() != node->warnings.size()) return agent->warnings.size() < node->warnings.size();
  // The file has only keys that both accept. A node has no use for cluster.hosts and cluster.dns.
  const config::Cluster& cluster = agent->config.cluster;
  return !cluster.hosts.empty() || !cluster.dns.empty() || has_agents_name;
}

}  // namespace kraken::tools
