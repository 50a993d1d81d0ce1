#pragma once
// The settings with which each container runtime tries the agent first and the registry second. Existing settings are
// kept. Nothing here writes a file.

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/runtime/host_files.h"

namespace kraken::tools::runtime {

struct Mirror {
  std::string agent;  // host:port
  std::set<std::string> registries;
};

struct Edits {
  std::map<std::string, std::string> files;  // path to content
  std::vector<std::string> notes;
};

struct Runtime {
  std::string name;
  std::vector<std::string> signs;  // it is installed if one of these exists
  std::string main_file;
  std::string activation;  // what makes a change of main_file take effect
  Result<Edits> (*edit)(const HostFiles& files, const std::string& main_file, const Mirror& mirror);
};

std::span<const Runtime> runtimes();

/// How containerd is set up now.
struct ContainerdMirrors {
  std::string config_path;
  bool has_old_mirrors = false;
  std::set<std::string> registries;  // whose hosts.toml names the agent's port
  std::string without_resolve;       // one of those files that does not let the agent resolve tags
};
Result<ContainerdMirrors> read_containerd(const HostFiles& files, const std::string& main_file, std::uint16_t port);

}  // namespace kraken::tools::runtime
