#pragma once
// containerd's config.toml and the files that it imports. Blocks.

#include "tools/runtime/host_files.h"
#include "tools/runtime/toml_text.h"

namespace kraken::tools::runtime {

inline constexpr const char* kImagesPlugin = "io.containerd.cri.v1.images";
inline constexpr const char* kCriPlugin = "io.containerd.grpc.v1.cri";

struct ContainerdFile {
  std::string path;
  std::string text;
  toml::table settings;  // before any edit
  std::string plugin;

  int version() const { return settings["version"].value_or(settings.empty() ? 2 : 1); }
  std::vector<std::string> imports() const { return strings_of(settings["imports"]); }
  auto section() const { return settings["plugins"][plugin]; }
  auto registry() const { return section()["registry"]; }
  std::string config_path() const { return registry()["config_path"].value_or(""); }
  bool is_inline() const;
  /// The cause and the remedy if the file has registry settings of another version's plugin. Empty otherwise.
  std::string misplaced_registry() const;
  /// Whether this file makes containerd 2.1 and later pull without the transfer service.
  bool pulls_locally() const;
};

/// The main file and its imports, in the order in which they override each other. `is_for_edit`: without our changes.
Result<std::vector<ContainerdFile>> read_with_imports(const HostFiles& files, const std::string& main_file,
                                                      bool is_for_edit);

/// How all those files together make containerd fetch and unpack layers.
struct PullMode {
  struct Proxy {
    std::string name;
    std::string socket;
    bool is_used = false;  // by CRI, for some runtime handler
  };
  std::string snapshotter = "overlayfs";  // CRI's default
  std::vector<Proxy> proxies;             // snapshotters that are other programs
  bool asks_parallel_unpack = false;
  std::string local_pull_key;  // a setting that turns off the transfer service, and so parallel unpacking

  bool unpacks_in_parallel() const { return asks_parallel_unpack && local_pull_key.empty(); }
  /// Why the host does not get the parallel unpacking that it asks for. Empty otherwise.
  std::string slowdown() const;
};
Result<PullMode> read_pull_mode(const HostFiles& files, const std::string& main_file, bool is_for_edit);

}  // namespace kraken::tools::runtime
