#pragma once
// The settings with which each container runtime tries the agent first. Whatever the host could pull before, it pulls
// afterwards with the same digest; an edit that cannot ensure this fails. Nothing here writes a file.
//
// So the agent answers for another registry only from that upstream, and resolves no tags that a site's own mirror
// resolved before.

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/runtime/host_files.h"

namespace kraken::tools::runtime {

inline constexpr const char* kDockerHub = "docker.io";

struct Mirror {
  std::uint16_t port = 0;
  std::set<std::string> registries;
  bool is_for_all = false;    // for all other registries too, where the runtime can express that
  std::set<std::string> own;  // names of the cluster itself

  std::string agent() const { return fmt::format("127.0.0.1:{}", port); }
  /// The registry in the names that `kraken runtime unpack` pulls. Its own entry keeps a site's default from applying.
  std::string local_registry() const { return fmt::format("localhost:{}", port); }
  bool is_agent(std::string_view url) const;
  bool is_own(std::string_view registry) const;
  /// Whether `url` is a site's mirror, rather than the agent or the registry itself.
  bool is_third_party(std::string_view url, std::string_view registry) const;
  /// A list of containerd's or k3s's endpoints, with the agent in front.
  std::vector<std::string> with_agent(std::vector<std::string> endpoints, const std::string& registry,
                                      bool resolves_tags) const;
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

Result<Edits> edit_containerd(const HostFiles& files, const std::string& main_file, const Mirror& mirror);
Result<Edits> edit_containers(const HostFiles& files, const std::string& main_file, const Mirror& mirror);
Result<Edits> edit_docker(const HostFiles& files, const std::string& main_file, const Mirror& mirror);
Result<Edits> edit_rancher(const HostFiles& files, const std::string& main_file, const Mirror& mirror);

/// How containerd is set up now.
struct ContainerdMirrors {
  std::string config_path;
  std::string doubt;  // why some versions of containerd use other settings than these
  bool has_old_mirrors = false;
  bool may_ignore_list = false;      // config_path has several directories, which the transfer service takes for one
  std::set<std::string> registries;  // whose settings name the agent's port
  std::string without_resolve;       // one of those files that does not let the agent resolve tags
};
Result<ContainerdMirrors> read_containerd(const HostFiles& files, const std::string& main_file, std::uint16_t port);

}  // namespace kraken::tools::runtime
