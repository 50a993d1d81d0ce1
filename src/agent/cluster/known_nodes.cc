#include "src/agent/cluster/known_nodes.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/file.h"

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
  if (strings_at(stored, "configured") == configured_) nodes_ = stored_ = strings_at(stored, "nodes");
}

Result<> KnownNodes::learn(std::string_view response) {
  auto nodes = strings_at(nlohmann::json::parse(response, nullptr, false), "nodes");
  if (nodes.empty() || configured_.empty()) return {};
  {
    const std::scoped_lock lock(mutex_);
    nodes_ = nodes;
  }
  if (nodes == stored_) return {};
  const nlohmann::json content{{"configured", configured_}, {"nodes", nodes}};
  KR_CHECK(file::replace(file_, content.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace)));
  stored_ = std::move(nodes);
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
