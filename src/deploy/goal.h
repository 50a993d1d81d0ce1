#pragma once
// What the hosts should run: written by `config from-env` as goal.json, read by `rollout next`.

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

namespace kraken::tools::deploy {

struct HostGoal {
  std::string label;
  std::string host;
  std::string files;    // checksum of all its files
  std::string started;  // checksum of the package and of the settings that need a restart
  std::vector<int> ports;
  bool has_own_settings = false;  // NODE_CONFIG or AGENT_CONFIG is set
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(HostGoal, label, host, files, started, ports, has_own_settings)

struct Goal {
  std::string version;  // of the package
  std::string architecture;
  std::string package;                         // its SHA-256
  std::string ca;                              // SHA-256 of ca.crt; empty without TLS
  std::map<std::string, std::string> members;  // label to host, also of nodes that this run does not deploy
  std::vector<HostGoal> nodes;
  std::vector<HostGoal> agents;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Goal, version, architecture, package, ca, members, nodes, agents)

/// Releases before 0.3.0 all have this version. They cannot reload a hashstate.
inline bool is_early_release(std::string_view version) { return version.starts_with("0.1.0"); }

/// These reject the settings that 0.4.0 added.
inline bool is_before_0_4(std::string_view version) { return is_early_release(version) || version.starts_with("0.3."); }

inline bool is_before_0_6(std::string_view version) {
  return is_before_0_4(version) || version.starts_with("0.4.") || version.starts_with("0.5.");
}

/// True for a release that this binary does not know.
inline bool supports_cluster_version(std::string_view release, std::uint32_t cluster_version) {
  if (is_early_release(release)) return cluster_version <= 2;
  if (release.starts_with("0.3.")) return cluster_version <= 3;
  if (release.starts_with("0.4.")) return cluster_version <= 4;
  return !release.starts_with("0.5.") || cluster_version <= 5;
}

}  // namespace kraken::tools::deploy
