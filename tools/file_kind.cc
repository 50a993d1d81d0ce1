#include "tools/file_kind.h"

#include "tools/host_config.h"

namespace kraken::tools {

bool is_agents_file(const config::LoadOptions& options) {
  const auto node = config::load_node(options);
  const auto agent = load_enrolled_agent(options);
  const bool has_agents_name = options.file.filename().string().starts_with("agent");
  if (!node) return agent.has_value() || has_agents_name || node.error().detail.contains("unknown key agent");
  if (!agent) return false;
  if (agent->warnings.size() != node->warnings.size()) return agent->warnings.size() < node->warnings.size();
  // The file has only keys that both accept. A node has no use for cluster.hosts and cluster.dns.
  const config::Cluster& cluster = agent->config.cluster;
  return !cluster.hosts.empty() || !cluster.dns.empty() || has_agents_name;
}

}  // namespace kraken::tools
