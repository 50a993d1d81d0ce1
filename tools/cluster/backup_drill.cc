// kraken backup drill: a single node inside this process, on loopback, with no backends, remotes or webhooks.
// It has a CA of its own, so it serves only this process.

#include <netinet/in.h>
#include <sys/socket.h>

#include <future>
#include <thread>

#include "src/base/file.h"
#include "src/base/log.h"
#include "src/node/node.h"
#include "tools/cluster/backup_command.h"
#include "tools/deploy/pki.h"
#include "tools/host_config.h"
#include "tools/run/signals.h"

namespace kraken::tools {
namespace {

Result<> choose_free_ports(config::NodeConfig& node) {
  node.proxy.balanced_port = node.tracker.balanced_port = 0;
  std::vector<UniqueFd> sockets;  // held together, so that the ports differ
  for (std::uint16_t* port : {&node.raft.port, &node.admin.port, &node.proxy.port, &node.origin.port,
                              &node.origin.peer_port, &node.tracker.port, &node.build_index.port}) {
    const int fd = sockets.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).get();
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    if (::bind(fd, generic, length) != 0 || ::getsockname(fd, generic, &length) != 0)
      return fail_errno(errno, "find a free port");
    *port = ntohs(address.sin_port);
  }
  return {};
}

/// REQUIRES: no other thread reads the environment, from which the client takes its certificate.
Result<> make_private(const std::string& pki, config::NodeConfig& node) {
  node.tls.dir = pki + "/node";
  node.access.rules = {{.repositories = {"**"}, .to = {"user:admin"}, .may = {"admin"}}};
  KR_CHECK(deploy::ensure_pki(pki));
  KR_CHECK(deploy::ensure_certificate(
      pki, {.role = "node", .label = backup::kDrillLabel, .hosts = {node.node.host, config::kNodesName}},
      node.tls.dir));
  if (::setenv("KRAKEN_CA", (pki + "/ca.crt").c_str(), 1) != 0 ||
      ::setenv("KRAKEN_CERT", (pki + "/admin").c_str(), 1) != 0)
    return fail_errno(errno, "set the environment");
  return {};
}

Result<Outcome> drill_in(const std::string& directory, config::NodeConfig settings, const backup::Request& request,
                         Printer& out) {
  settings.hashstate = {{.host = settings.node.host, .label = backup::kDrillLabel}};
  settings.raft.shards = 4;
  settings.metadata.path = directory + "/metadata";
  settings.metadata.ballast = 0;
  settings.blobs.path = directory + "/blobs";
  settings.blobs.sync = false;
  settings.blobs.reserve *= 2;  // a real node on the same disk must not run out first
  KR_CHECK(choose_free_ports(settings));
  KR_CHECK(make_private(directory + "/pki", settings));
  KR_TRY(const auto node, node::Node::open(settings));
  KR_CHECK(node->start());
  for (int waited = 0; !node->not_ready().empty(); ++waited) {
    if (waited == 1200) return fail(Code::kUnavailable, "the temporary node is not ready: {}", node->not_ready());
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  auto running =
      std::async(std::launch::async, run_backup_operation,
                 fmt::format("{}:{}", settings.node.host, settings.admin.port), "drill", request, std::ref(out));
  while (running.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (!stops_within(std::chrono::seconds(0))) continue;
    node->stop();
    return Outcome(kExitInterrupted);
  }
  return running.get();
}

}  // namespace

Outcome run_drill(const std::string& config_file, const std::string& directory, const backup::Request& request,
                  Printer& out) {
  block_stop_signals();  // so that an interrupted drill removes its data
  config::NodeConfig settings;
  if (request.location.empty()) {
    const auto loaded = config::load_node(service_options(config_file));
    if (!loaded) return bad_configuration(loaded.error());
    settings.backup.to = loaded->config.backup.to;
    settings.backup.timeout = loaded->config.backup.timeout;
  }
  std::string temporary = directory + "/kraken-drill-XXXXXX";
  if (::mkdtemp(temporary.data()) == nullptr)
    return failure(fail_errno(errno, "create a directory in " + directory).error());
  log::configure(log::Level::kError, log::Format::kConsole, "drill");
  const auto outcome = drill_in(temporary, std::move(settings), request, out);
  std::filesystem::remove_all(temporary);
  return outcome ? *outcome : failure(outcome.error(), "drill");
}

}  // namespace kraken::tools
