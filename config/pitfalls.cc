#include "config/pitfalls.h"

#include <algorithm>
#include <span>

#include "config/host.h"
#include "config/values.h"

namespace kraken::config {
namespace {

/// The rest of a sentence that starts with the key; empty if the value is unremarkable.
std::string rule_pitfall(const std::string& key, const std::string& value) {
  if (key.ends_with("_within")) return doubt_of_months(value);
  return key == "tags" || key == "match" || key == "namespace" ? doubt_of_expression(value) : "";
}

void add_rule_pitfalls(const Tree& tree, std::vector<std::string>& out) {
  for (const Tree& item : tree.list) add_rule_pitfalls(item, out);
  for (const auto& [key, value] : tree.map) {
    for (const Tree& one : value.list.empty() ? std::span(&value, 1) : std::span(value.list))
      if (const std::string pitfall = rule_pitfall(key, one.scalar); !pitfall.empty())
        out.push_back(fmt::format("{}: {}: {}", one.where(), key, pitfall));
    add_rule_pitfalls(value, out);
  }
}

/// The first entry that matches a repository gets it.
void add_unreachable_backends(const std::vector<Backend>& backends, std::vector<std::string>& out) {
  for (auto entry = backends.begin(); entry != backends.end(); ++entry) {
    const auto gets = [&](bool (Backend::*keeps)() const) {
      return ((*entry).*keeps)() && std::none_of(backends.begin(), entry, [&](const Backend& earlier) {
               return (earlier.*keeps)() && (earlier.names == ".*" || earlier.names == entry->names);
             });
    };
    // A registry is also reached by its host, as a mirror.
    if (!entry->type.starts_with("registry_") && !gets(&Backend::keeps_blobs) && !gets(&Backend::keeps_tags))
      out.push_back(fmt::format(
          "the backend with namespace \"{}\" gets no repository, because an earlier entry matches them all; move it up",
          entry->names));
  }
}

}  // namespace

std::vector<std::string> find_pitfalls(const Tree& tree, const NodeConfig& config) {
  std::vector<std::string> out;
  for (const char* section : {"retention", "protect", "remotes", "backends", "origin", "build_index"})
    if (const Tree* rules = tree.find(section)) add_rule_pitfalls(*rules, out);
  bool has_backends = false;
  for (const auto* backends : {&config.backends, &config.origin.backends, &config.build_index.backends}) {
    add_unreachable_backends(*backends, out);
    has_backends = has_backends || !backends->empty();
  }
  if (config.build_index.write_through && !has_backends)
    out.emplace_back("build_index.write_through has no effect without backends");
  if (config.hashstate.empty() && config.cluster.members.empty() &&
      (config.cluster.hosts.size() > 1 || !config.cluster.dns.empty()))
    out.emplace_back(
        "cluster.hosts and cluster.dns do not form a cluster, so this node runs alone; list the nodes in hashstate");
  if (!config.hashstate.empty() && !config.cluster.members.empty())
    out.emplace_back("cluster.static is ignored because hashstate is set");
  const Tree* const access = tree.find("access");
  if (access != nullptr && access->find("htpasswd") != nullptr && access->find("enabled") == nullptr &&
      !config.access.is_on())
    out.push_back(
        fmt::format("{}: access.htpasswd is empty, so authentication is disabled and anyone can push; name a file, or "
                    "set access.enabled",
                    access->where()));
  return out;
}

std::string open_ports_warning(const NodeConfig& config, const std::string& own_host) {
  const std::string& host = is_loopback(config.node.host) && !own_host.empty() ? own_host : config.node.host;
  if (config.access.is_on() || is_loopback(host)) return {};
  return fmt::format(
      "the admin port ({}) and the registry port ({}) are open without authentication on an address that is not "
      "loopback; set `access.enabled: true`, or restrict them with a firewall",
      config.admin.port, config.proxy.port);
}

}  // namespace kraken::config
