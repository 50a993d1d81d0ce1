#pragma once
// The doctor's requests, with the CLI's credentials. Threads: the main thread.

#include "config/host.h"
#include "tools/doctor/doctor.h"
#include "tools/status_session.h"

namespace kraken::tools {

class DoctorRemote final : public doctor::Remote {
 public:
  Result<> accepts(const Target& target, Duration timeout) override { return caller_.accepts(target, timeout); }
  Result<std::string> get(const std::string& host, std::uint16_t port, const std::string& path,
                          Duration timeout) override {
    return caller_.get(host, port, path, timeout);
  }
  Result<health::NodeStatus> node_status(const Target& node, Duration timeout) override {
    caller_.use(node.scheme);  // for the node's metrics
    return session(node, timeout).call(api::kStatus.node());
  }
  Result<health::ClusterStatus> status(const Target& node, Duration timeout) override {
    return session(node, timeout).status();
  }

 private:
  static StatusSession session(const Target& node, Duration timeout) {
    StatusSession cluster(std::string(client::prefix_of(node.scheme)) + config::host_with_port(node.host, node.port));
    cluster.timeout = timeout;
    return cluster;
  }

  Caller caller_{net::Servers::kNamedOrAgents};
};

}  // namespace kraken::tools
