#include "src/agent/cluster/known_nodes.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "src/core/json_text.h"

namespace kraken::agent {
namespace {

constexpr std::size_t kListBytesMax = 2 << 20;

std::vector<std::string> strings_at(const nlohmann::json& object, const char* key) {
  std::vector<std::string> strings;
  const auto list = object.find(key);
  if (list == object.end() || !list->is_array()) return strings;
  for (const nlohmann::json& item : *list)
    if (item.is_string()) strings.push_back(item.get<std::string>());
  return strings;
}

}  // namespace

KnownNodes::KnownNodes(const config::AgentConfig& config)
    : file_(std::filesystem::path(config.cache_dir()) / "_nodes"),
      configured_(config.cluster.hosts.empty() ? config.cluster.members : config.cluster.hosts) {
  const auto stored = nlohmann::json::parse(file::read_all(file_, kListBytesMax).value_or(""), nullptr, false);
  if (strings_at(stored, "configured") != configured_) return;
  nodes_ = stored_ = strings_at(stored, "nodes");
  cluster_ = stored_cluster_ = text_at(stored, "cluster");
}

std::string KnownNodes::cluster() const {
  const std::scoped_lock lock(mutex_);
  return cluster_;
}

void KnownNodes::forget_cluster() {
  const std::scoped_lock lock(mutex_);
  cluster_.clear();
}

Result<> KnownNodes::learn(std::string_view response) {
  const auto parsed = nlohmann::json::parse(response, nullptr, false);
  auto nodes = strings_at(parsed, "nodes");
  if (nodes.empty() || configured_.empty()) return {};
  // A ring with only a minority of the configured hosts may be that of another cluster.
  const auto in_ring =
      std::ranges::count_if(configured_, [&](const auto& host) { return std::ranges::count(nodes, host) > 0; });
  std::string id;
  {
    const std::scoped_lock lock(mutex_);
    nodes_ = nodes;
    if (cluster_.empty() && (in_ring == 0 || 2 * in_ring > std::ssize(configured_)))
      cluster_ = text_at(parsed, "cluster");
    id = cluster_;
  }
  if (nodes == stored_ && id == stored_cluster_) return {};
  const nlohmann::json content{{"configured", configured_}, {"nodes", nodes}, {"cluster", id}};
  KR_CHECK(file::replace(file_, content.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace)));
  stored_ = std::move(nodes);
  stored_cluster_ = std::move(id);
  return {};
}

void KnownNodes::append_to(std::vector<net::HostPort>& hosts, std::uint16_t port, std::size_t key) const {
  const std::scoped_lock lock(mutex_);
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const std::string& node = nodes_[(key % nodes_.size() + i) % nodes_.size()];
    if (std::ranges::find(hosts, node, &net::HostPort::host) == hosts.end()) hosts.push_back({node, port});
  }
}

}  // namespace kraken::agent
