#include "src/agent/cluster/known_nodes.h"

#include <algorithm>

#include "src/base/file.h"
#include "src/base/json_fields.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kNodeListBytesMax = 2 << 20;

struct NodesFile {
  std::string cluster{};
  std::vector<std::string> configured{}, nodes{};
  void fields(this auto& s, auto each) { KR_ADDED(cluster, configured, nodes) }
};

}  // namespace

KnownNodes::KnownNodes(const config::AgentConfig& config)
    : file_(std::filesystem::path(config.cache_dir()) / "_nodes"),
      configured_(config.cluster.hosts.empty() ? config.cluster.members : config.cluster.hosts) {
  const auto stored = parse_message<NodesFile>(file::read_all(file_, kNodeListBytesMax).value_or(""));
  if (!stored || stored->configured != configured_) return;
  nodes_ = stored_ = stored->nodes;
  cluster_ = stored_cluster_ = stored->cluster;
}

std::string KnownNodes::cluster() const {
  const std::scoped_lock lock(mutex_);
  return cluster_;
}

void KnownNodes::forget_cluster() {
  const std::scoped_lock lock(mutex_);
  cluster_.clear();
}

Result<> KnownNodes::learn(const api::HeartbeatReply& reply) {
  const std::vector<std::string>& nodes = reply.nodes;
  if (nodes.empty() || configured_.empty()) return {};
  // A ring with only a minority of the configured hosts may be that of another cluster.
  const auto in_ring =
      std::ranges::count_if(configured_, [&](const auto& host) { return std::ranges::contains(nodes, host); });
  std::string id;
  {
    const std::scoped_lock lock(mutex_);
    nodes_ = nodes;
    if (cluster_.empty() && (in_ring == 0 || 2 * in_ring > std::ssize(configured_))) cluster_ = reply.cluster;
    id = cluster_;
  }
  if (nodes == stored_ && id == stored_cluster_) return {};
  KR_CHECK(file::replace(file_, message_text(NodesFile{id, configured_, nodes})));
  stored_ = nodes;
  stored_cluster_ = std::move(id);
  return {};
}

void KnownNodes::append_to(std::vector<net::HostPort>& hosts, std::uint16_t port, std::size_t key) const {
  const std::scoped_lock lock(mutex_);
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const std::string& node = nodes_[(key % nodes_.size() + i) % nodes_.size()];
    if (!std::ranges::contains(hosts, node, &net::HostPort::host)) hosts.push_back({node, port});
  }
}

}  // namespace kraken::agent
