#pragma once
// Preload on a host without `kraken runtime unpack`, where the operator has given the agent access to the runtime: Docker's
// socket, or containerd's ctr or crictl. Only ctr can pull into another namespace than the kubelet's.

#include <string>

#include "src/core/names.h"
#include "src/net/task.h"

namespace kraken::agent {

struct DockerEndpoint {
  std::string host = "unix:///var/run/docker.sock";
  std::string version = "1.21";  // of the API, where the engine does not say which it offers
};

/// POST /v{version}/images/create?fromImage=<registry>/<repo>&tag=<tag>; waits for the end of the pull. Errors name the
/// socket and what docker said.
net::Task<void> docker_pull(DockerEndpoint docker, std::string registry, QualifiedTag tag, Duration timeout);

/// `ns`: containerd's namespace, "" for its tool's own. Where containerd listens its tools know, from their defaults,
/// CONTAINERD_ADDRESS or /etc/crictl.yaml. kUnsupported: neither tool is here. Errors have the last line of what it said.
net::Task<void> containerd_pull(std::string ns, std::string registry, QualifiedTag tag, Duration timeout);

}  // namespace kraken::agent
