#pragma once
// What the hosts should run: written by `config from-env` as goal.json, read by `rollout next`.

#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "src/base/message.h"

namespace kraken::tools::deploy {

struct HostGoal {
  std::string label;
  std::string host;
  std::string files;    // checksum of all its files
  std::string started;  // checksum of the package and of the settings that need a restart
  std::vector<int> ports;
  bool has_own_settings = false;  // NODE_CONFIG or AGENT_CONFIG is set
  bool has_cluster_token = false;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(label, host, files, started, ports, has_own_settings, has_cluster_token)
  }
};

struct Goal {
  std::string version;  // of the package
  std::string architecture;
  std::string package;                         // its SHA-256
  std::string ca;                              // SHA-256 of ca.crt; empty without TLS
  std::map<std::string, std::string> members;  // label to host, also of nodes that this run does not deploy
  std::vector<HostGoal> nodes;
  std::vector<HostGoal> agents;
  std::string ssh = "ssh";  // with the site's options, for commands that the operator is told to run
  bool is_open = false;     // ENABLE_AUTH is false
  void fields(this auto& s, auto each) {
    KR_REQUIRED(version, architecture, package, ca, members, nodes, agents, ssh, is_open)
  }
};

/// Whether it is 0.7.0 or later. Only such nodes can be deployed, or share a cluster with this release.
inline bool is_supported_release(const std::string& release) { return ::strverscmp(release.c_str(), "0.7") >= 0; }

/// Whether deploying the release is possible at that cluster version. True for one that this binary does not know.
inline bool supports_cluster_version(std::string_view release, std::uint32_t cluster_version) {
  return !release.starts_with("0.7.") || cluster_version <= 7;
}

}  // namespace kraken::tools::deploy
