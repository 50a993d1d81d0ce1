#include "tools/runtime/containerd_files.h"

#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <set>

namespace kraken::tools::runtime {
namespace {

constexpr const char* kRuntimePlugin = "io.containerd.cri.v1.runtime";
constexpr const char* kTransferPlugin = "io.containerd.transfer.v1.local";
constexpr std::size_t kImportsMax = 1000;

using Setting = toml::node_view<const toml::node>;

std::vector<std::string> expand_glob(const HostFiles& files, const std::filesystem::path& pattern) {
  if (!pattern.string().contains('*')) return {pattern};
  std::vector<std::string> matches;
  for (const std::string& directory : expand_glob(files, pattern.parent_path()))
    for (const std::string& entry : files.list(directory, ""))
      if (::fnmatch(pattern.c_str(), entry.c_str(), FNM_PATHNAME) == 0) matches.push_back(entry);
  return matches;
}

/// A setting of CRI's pulls, wherever the version of the last file that has it keeps it.
Setting image_setting(const std::vector<ContainerdFile>& all, std::string_view key) {
  Setting found;
  for (const ContainerdFile& file : all)
    for (const Setting table : {file.section(), file.section()["containerd"], file.settings["plugins"][kImagesPlugin]})
      if (const Setting value = table.at_path(key)) found = value;
  return found;
}

/// The transfer service lacks these features, so containerd does without it if one is on.
std::string find_local_pull_key(const std::vector<ContainerdFile>& all) {
  for (const char* key : {"use_local_image_pull", "discard_unpacked_layers", "image_pull_with_sync_fs"})
    if (image_setting(all, key).value_or(false)) return key;
  if (const char* key = "disable_snapshot_annotations"; !image_setting(all, key).value_or(true)) return key;
  if (const char* key = "max_concurrent_downloads"; image_setting(all, key).value_or(3) != 3) return key;
  for (const char* key : {"registry.mirrors", "registry.configs", "registry.auths"})
    if (const toml::table* table = image_setting(all, key).as_table(); table != nullptr && !table->empty()) return key;
  return "";
}

}  // namespace

bool ContainerdFile::is_inline() const {
  if (const toml::table* configs = registry()["configs"].as_table())
    for (const auto& [host, entry] : *configs)
      if (entry.at_path("tls")) return true;
  return registry()["mirrors"].is_table() && !registry()["mirrors"].as_table()->empty();
}

std::string ContainerdFile::misplaced_registry() const {
  const char* const other = plugin == kImagesPlugin ? kCriPlugin : kImagesPlugin;
  // When containerd migrates a file, the table of the older plugin replaces that of the newer one.
  if (version() > 3 || !settings["plugins"][other]["registry"] || (plugin != kImagesPlugin && registry())) return "";
  return fmt::format(
      R"({} has [plugins."{}".registry], which only some versions of containerd use in a file of version {}; move its )"
      R"(settings to [plugins."{}".registry], and delete it)",
      path, other, version(), plugin);
}

bool ContainerdFile::pulls_locally() const {
  const auto images = settings["plugins"][kImagesPlugin];
  return images["use_local_image_pull"].value_or(false) || images["discard_unpacked_layers"].value_or(false);
}

Result<std::vector<ContainerdFile>> read_with_imports(const HostFiles& files, const std::string& main_file,
                                                      bool is_for_edit) {
  std::vector<ContainerdFile> all;
  for (std::vector<std::string> paths{main_file}; all.size() < paths.size();) {
    ContainerdFile file;
    file.path = paths[all.size()];
    KR_TRY(const Content current, files.read(file.path));
    if (!all.empty() && (!current || all.size() > kImportsMax))
      return fail(Code::kConflict, "cannot read {}, which {} imports", file.path, main_file);
    KR_TRY(file.text, is_for_edit ? files.text_to_edit(file.path) : current.value_or(""));
    KR_TRY(file.settings, parse_toml(file.path, file.text));
    if (file.settings.empty()) file.text += "\nversion = 2\n";  // read by 1.x and 2.x
    const int version = file.version();
    file.plugin = version >= 3 ? kImagesPlugin : version == 2 ? kCriPlugin : "cri";
    for (const char* plugin : {kCriPlugin, kImagesPlugin})
      if (!all.empty() && version == 1 && !file.section() && file.settings["plugins"][plugin]) file.plugin = plugin;
    for (const std::string& pattern : file.imports())
      for (const std::string& path :
           expand_glob(files, (std::filesystem::path(file.path).parent_path() / pattern).lexically_normal()))
        if (!std::ranges::contains(paths, path)) paths.push_back(path);
    all.push_back(std::move(file));
  }
  return all;
}

std::string PullMode::slowdown() const {
  if (!asks_parallel_unpack || local_pull_key.empty()) return "";
  return fmt::format("layers are unpacked one at a time, because {} in CRI's settings turns off max_concurrent_unpacks",
                     local_pull_key);
}

Result<PullMode> read_pull_mode(const HostFiles& files, const std::string& main_file, bool is_for_edit) {
  KR_TRY(const auto all, read_with_imports(files, main_file, is_for_edit));
  PullMode mode;
  if (std::string name = image_setting(all, "snapshotter").value_or(""); !name.empty()) mode.snapshotter = name;
  mode.local_pull_key = find_local_pull_key(all);
  std::set<std::string> used{mode.snapshotter};
  std::map<std::string, std::string> sockets;
  for (const ContainerdFile& file : all) {
    const Setting plugins = file.settings["plugins"];
    if (const Setting count = plugins[kTransferPlugin]["max_concurrent_unpacks"])
      mode.asks_parallel_unpack = count.value_or(1) > 1;
    for (const Setting handlers :
         {file.section()["containerd"]["runtimes"], plugins[kRuntimePlugin]["containerd"]["runtimes"],
          plugins[kImagesPlugin]["runtime_platforms"]})
      if (const toml::table* table = handlers.as_table())
        for (const auto& [name, handler] : *table) used.insert(handler.at_path("snapshotter").value_or(""));
    if (const toml::table* table = file.settings["proxy_plugins"].as_table())
      for (const auto& [name, proxy] : *table)
        if (proxy.at_path("type") == "snapshot")
          sockets[std::string(name.str())] = proxy.at_path("address").value_or("");
  }
  for (const auto& [name, socket] : sockets) mode.proxies.push_back({name, socket, used.contains(name)});
  return mode;
}

}  // namespace kraken::tools::runtime
