// containerd's config.toml: either config_path, or the older inline mirrors. containerd rejects both at once.

#include <algorithm>
#include <sstream>

#include "config/registry_name.h"
#include "src/base/text.h"
#include "tools/runtime/hosts_directories.h"
#include "tools/runtime/snapshotters.h"

namespace kraken::tools::runtime {
namespace {

constexpr const char* kHostsDirectory = "/etc/containerd/certs.d";

/// In containerd 1.x an import replaces a plugin's whole section, and in 2.x it is merged. Either way the last one
/// wins.
Result<ContainerdFile> find_registry_settings(const HostFiles& files, const std::string& main_file, bool is_for_edit) {
  KR_TRY(const auto all, read_with_imports(files, main_file, is_for_edit));
  const ContainerdFile* chosen = &all.front();
  const ContainerdFile* configured = nullptr;
  for (const ContainerdFile& file : all) {
    if (is_for_edit && !file.misplaced_registry().empty())
      return fail(Code::kConflict, "{}", file.misplaced_registry());
    if (file.section() && file.plugin != kImagesPlugin) chosen = &file;
    if (!file.is_inline() && file.config_path().empty()) continue;
    if (configured != nullptr && (configured->is_inline() || file.is_inline()))
      return fail(Code::kConflict, "both {} and {} configure registries; move these settings into one file",
                  configured->path, file.path);
    configured = &file;
  }
  return configured != nullptr ? *configured : *chosen;
}

std::vector<std::string> split_roots(const std::string& config_path) {
  std::vector<std::string> roots;
  for (const std::string_view root : split(config_path, ':'))
    if (!root.empty()) roots.push_back((std::filesystem::path(root) / "").lexically_normal().parent_path());
  return roots;
}

Result<> extend_inline_mirrors(ContainerdFile& file, const Mirror& mirror) {
  const auto mirrors = file.registry()["mirrors"];
  std::set<std::string> registries = mirror.registries;
  if (mirror.is_for_all) registries.insert(config::kEveryRegistry);
  if (mirror.is_for_all && mirrors.is_table())
    for (const auto& [registry, entry] : *mirrors.as_table()) registries.emplace(registry.str());
  const auto set_endpoints = [&](const std::string& registry, const std::vector<std::string>& endpoints) {
    return set_toml(file.path, file.text, {"plugins", file.plugin, "registry", "mirrors", registry}, "endpoint",
                    nlohmann::json(endpoints).dump());
  };
  for (const std::string& registry : registries) {
    const auto endpoints = strings_of(mirrors[mirrors[registry] ? registry : config::kEveryRegistry]["endpoint"]);
    KR_CHECK(set_endpoints(registry, mirror.with_agent(endpoints, registry, true)));
  }
  const std::string local = mirror.local_registry();
  return mirrors[local] ? Result<>() : set_endpoints(local, {"http://" + local});
}

Result<> set_config_path(ContainerdFile& file, const std::string& config_path) {
  return set_toml(file.path, file.text, {"plugins", file.plugin, "registry"}, "config_path",
                  nlohmann::json(config_path).dump());
}

/// The transfer service of containerd 2.1 and later takes a list of directories for one name. Either it is turned off
/// or, if it unpacks in parallel, the first directory stands in for all.
Result<> handle_several_roots(const HostFiles& files, ContainerdFile& file, const std::vector<std::string>& roots,
                              const PullMode& mode, const Mirror& mirror, Edits& edits) {
  KR_TRY(const std::string dormant, find_site_mirror(files, roots, mirror));
  const auto current = find_registry_settings(files, file.path, false);
  if (!dormant.empty() && !(current && (current->pulls_locally() || current->config_path() == roots.front()))) {
    edits.notes.push_back(
        fmt::format("version 2.1 and later ignore the agent and {} until you set {}", dormant,
                    mode.unpacks_in_parallel() ? "config_path to one directory" : "use_local_image_pull = true"));
    return {};
  }
  if (!mode.unpacks_in_parallel())
    return set_toml(file.path, file.text, {"plugins", kImagesPlugin}, "use_local_image_pull", "true");
  KR_CHECK(set_config_path(file, roots.front()));
  return gather_in_first_root(files, roots, edits);
}

/// A setting that makes containerd read the agent's files would also activate any others that it has ignored so far.
Result<> use_hosts_files(const HostFiles& files, ContainerdFile& file, const PullMode& mode, const Mirror& mirror,
                         Edits& edits) {
  std::string config_path = file.config_path();
  if (config_path.empty()) {  // containerd 2 then reads both directories
    config_path = site_directories(files, {kDockerHosts}).empty() ? kHostsDirectory
                                                                  : fmt::format("{}:{}", kHostsDirectory, kDockerHosts);
    KR_TRY(const std::string dormant, find_site_mirror(files, split_roots(config_path), mirror));
    const auto current = find_registry_settings(files, file.path, false);
    if (!dormant.empty() && (!current || current->config_path().empty()))
      return fail(Code::kConflict,
                  "{} sets no config_path, and setting it could activate the mirror in {}; set config_path = \"{}\" "
                  "yourself, or delete that file",
                  file.path, dormant, config_path);
    KR_CHECK(set_config_path(file, config_path));
  }
  const auto roots = split_roots(config_path);
  if (roots.empty() || !std::ranges::all_of(roots, [](const std::string& root) { return root.starts_with('/'); }))
    return fail(Code::kConflict, "{}: config_path must be an absolute path", file.path);
  KR_CHECK(edit_hosts(files, roots, mirror, edits));
  if (config_path.contains(':') && !file.pulls_locally())
    KR_CHECK(handle_several_roots(files, file, roots, mode, mirror, edits));
  edits.notes.push_back(fmt::format("ctr uses mirrors only with --hosts-dir {}", roots.front()));
  return {};
}

/// In containerd 1.x, the last import with a section for CRI drops the config_path of `file`, so it gets that too.
Result<> repeat_config_path(const HostFiles& files, const std::string& main_file, const ContainerdFile& file,
                            const Mirror& mirror, Edits& edits) {
  KR_TRY(const auto all, read_with_imports(files, main_file, true));
  ContainerdFile last = file;
  for (const ContainerdFile& one : all)
    if (one.section() && one.plugin != kImagesPlugin) last = one;
  if (all.front().version() > 2 || file.plugin == kImagesPlugin || file.config_path().empty() || last.path == file.path)
    return {};
  KR_TRY(const toml::table edited, parse_toml(file.path, file.text));
  const std::string config_path = edited["plugins"][file.plugin]["registry"]["config_path"].value_or("");
  KR_TRY(const std::string dormant, find_site_mirror(files, split_roots(config_path), mirror));
  KR_TRY(const ContainerdFile current, find_registry_settings(files, main_file, false));
  if (!dormant.empty() && current.path != last.path) {
    edits.notes.push_back(
        fmt::format("version 1 ignores the agent and {} until you also set config_path in {}", dormant, last.path));
    return {};
  }
  KR_CHECK(set_config_path(last, config_path));
  edits.files[last.path] = last.text;
  return {};
}

}  // namespace

Result<Edits> edit_containerd(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  KR_TRY(ContainerdFile file, find_registry_settings(files, main_file, true));
  if (file.is_inline() && !file.config_path().empty())
    return fail(
        Code::kConflict,
        "{} has config_path and also registry.mirrors or registry.configs.*.tls, which containerd rejects; remove one",
        file.path);
  KR_TRY(const PullMode mode, read_pull_mode(files, main_file, true));
  Edits edits;
  KR_CHECK(file.is_inline() ? extend_inline_mirrors(file, mirror) : use_hosts_files(files, file, mode, mirror, edits));
  KR_CHECK(repeat_config_path(files, main_file, file, mirror, edits));
  KR_CHECK(edit_snapshotters(files, mode, mirror, edits));
  if (!mode.slowdown().empty()) edits.notes.push_back(mode.slowdown());
  edits.files[file.path] = file.text;
  return edits;
}

Result<ContainerdMirrors> read_containerd(const HostFiles& files, const std::string& main_file, std::uint16_t port) {
  KR_TRY(const ContainerdFile file, find_registry_settings(files, main_file, false));
  KR_TRY(const auto all, read_with_imports(files, main_file, false));
  KR_TRY(const PullMode mode, read_pull_mode(files, main_file, false));
  ContainerdMirrors found;
  for (const ContainerdFile& one : all)
    if (found.doubt.empty()) found.doubt = one.misplaced_registry();
  found.config_path = file.config_path();
  found.has_old_mirrors = file.is_inline();
  found.may_ignore_list = found.config_path.contains(':') && mode.local_pull_key.empty();
  const std::string agent = fmt::format(":{}", port);
  if (const toml::table* mirrors = file.registry()["mirrors"].as_table())
    for (const auto& [registry, entry] : *mirrors)
      for (const std::string& url : strings_of(entry.at_path("endpoint")))
        if (url.contains(agent) && !registry.str().ends_with(agent)) found.registries.emplace(registry.str());
  if (found.has_old_mirrors && found.config_path.empty() && !found.registries.empty()) return found;
  for (const std::string& root : split_roots(found.config_path.empty() ? kHostsDirectory : found.config_path)) {
    for (const std::string& directory : files.list(root, "")) {
      const std::string path = directory + "/hosts.toml";
      if (!files.exists(path)) continue;
      KR_TRY(const Content text, files.read(path));
      KR_TRY(const toml::table hosts, parse_toml(path, text.value_or("")));
      const toml::table* const listed = hosts["host"].as_table();
      if (listed == nullptr) continue;
      for (const auto& [url, host] : *listed) {
        if (!url.str().contains(agent)) continue;
        found.registries.insert(std::filesystem::path(directory).filename());
        const auto allowed = strings_of(host.at_path("capabilities"));
        if (!allowed.empty() && !std::ranges::contains(allowed, "resolve") && files.text_to_edit(path) == *text)
          found.without_resolve = path;
      }
    }
  }
  found.has_old_mirrors = found.has_old_mirrors && !found.config_path.empty();
  return found;
}

}  // namespace kraken::tools::runtime
