#include "src/agent/agent.h"

#include <sys/stat.h>

#include <algorithm>

#include "config/host.h"
#include "src/api/registry.h"
#include "tools/doctor/doctor.h"

namespace kraken::doctor {
namespace {

constexpr Duration kAsk = std::chrono::seconds(3);
constexpr Duration kReadiness = std::chrono::seconds(15);  // it asks its cluster first
constexpr std::size_t kHostsAsked = 3;

std::string own_host(const config::AgentConfig& config) {
  return config::is_every_address(config.agent.host) ? "127.0.0.1" : config.agent.host;
}

/// True: it runs.
bool ask(const config::AgentConfig& config, Remote& remote, Findings& findings) {
  const std::string host = own_host(config);
  if (const auto there = remote.accepts({host, config.agent.server_port}, kAsk); !there) {
    findings.note("agent", "not running or unreachable: " + there.error().detail);
    return false;
  }
  const auto said =
      remote.get(host, config.agent.server_port, std::string(api::kProbes.agent_readiness.path), kReadiness);
  if (!said) {
    findings.bad("agent", "running: " + said.error().detail);
  } else if (const std::size_t line = said->find('\n'); line != std::string::npos) {
    findings.note("agent", "running: " + said->substr(line + 1, said->find('\n', line + 1) - line - 1));
  } else {
    findings.good("agent", "running and ready");
  }
  return true;
}

void check_cluster(const config::AgentConfig& config, Remote& remote, Findings& findings) {
  std::vector<Target> nodes;
  for (const std::string& text : config.tracker.hosts)
    if (const auto target = client::parse_target(text, config.node_ports.tracker)) nodes.push_back(*target);
  for (const auto* hosts : {&config.cluster.hosts, &config.cluster.members})
    for (const std::string& text : *hosts)
      if (const auto target = client::parse_target(text, 0)) nodes.push_back({target->host, config.node_ports.tracker});
  if (!config.cluster.dns.empty()) nodes.push_back({config.cluster.dns, config.node_ports.tracker});
  if (nodes.empty())
    return findings.bad(
        "cluster.hosts",
        "no cluster is configured; set cluster.hosts to one or more nodes, for example [10.0.0.1, 10.0.0.2]");
  std::size_t answering = 0;
  for (const Target& node : nodes) {
    if (answering == kHostsAsked) break;
    const auto there = remote.accepts(node, kAsk);
    if (there) ++answering;
    // The nodes do not tell an agent their peer port, so it is known only where their ports are the usual ones.
    if (const config::NodeConfig usual; there && node.port == usual.tracker.port)
      if (const auto peer = remote.accepts({node.host, usual.origin.peer_port}, kAsk); !peer)
        findings.bad("peer port",
                     fmt::format("{}; open that port, or layers come slowly over HTTP", peer.error().detail));
    there ? findings.good("cluster.hosts", fmt::format("{} is reachable on port {}", node.host, node.port))
          : findings.note("cluster.hosts", fmt::format("{}; start that node, or open the port", there.error().detail));
  }
  if (answering == 0) findings.bad("cluster.hosts", "no node is reachable, so only cached images can be pulled");
}

}  // namespace

Result<std::string> agent_metrics(Remote& remote, const config::AgentConfig& config) {
  return remote.get(own_host(config), config.agent.server_port, std::string(api::kProbes.metrics.path), kAsk);
}

void examine(Remote& remote, const config::AgentConfig& config, const std::filesystem::path& root, Findings& findings) {
  const bool running = ask(config, remote, findings);
  check_folder("store.path", config.cache_dir(), findings);
  const auto space = file::disk_space(visible(config.cache_dir()));
  check_room({.key = "store.path",
              .path = config.cache_dir(),
              .space = space,
              .needed = config.store.reserve.of(space ? space->total_bytes : 0),
              .reserve = "store.reserve"},
             findings);
  struct stat cache{};
  struct stat downloads{};
  if (::stat(visible(config.cache_dir()).c_str(), &cache) == 0 &&
      ::stat(visible(config.download_dir()).c_str(), &downloads) == 0 && cache.st_dev != downloads.st_dev)
    findings.bad("store.download_dir", fmt::format("{} is on a different file system than {}; put both on the same "
                                                   "one, because finished downloads are moved by rename",
                                                   config.download_dir(), config.cache_dir()));
  const Result<std::string> scraped = running ? agent_metrics(remote, config) : Result<std::string>();
  if (!scraped && scraped.error().code == Code::kDenied)
    findings.skipped("agent", "this user cannot read the agent's metrics: " + scraped.error().detail);
  const std::string metrics = scraped.value_or("");
  check_process(metrics, findings);
  check_certificates(config.tls, "agent", findings);
  const net::OwnAddressOptions addresses = agent::address_options(config);
  check_addresses({.key = "agent.host",
                   .addresses = addresses,
                   .others = addresses.cluster,
                   .ports = {config.agent.registry_port, config.agent.peer_port, config.agent.server_port},
                   .running = running,
                   .who = "other agents"},
                  findings);
  check_cluster(config, remote, findings);
  check_runtimes(remote, root, config.agent.registry_port, findings);
  check_bypass(root, metrics, findings);
}

}  // namespace kraken::doctor
