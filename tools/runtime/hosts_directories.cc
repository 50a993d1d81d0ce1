#include "tools/runtime/hosts_directories.h"

#include <algorithm>

#include "src/registry/oci/mirror_request.h"
#include "tools/runtime/toml_text.h"

namespace kraken::tools::runtime {
namespace {

namespace fs = std::filesystem;

constexpr const char* kDefaultHost = "_default";
constexpr const char* kHostsFile = "/hosts.toml";

/// HOST_PORT_ stands for HOST:PORT.
std::string registry_of(const std::string& directory) {
  std::string name = fs::path(directory).filename();
  if (name.ends_with('_') && std::ranges::count(name, '_') > 1) {
    name.pop_back();
    name[name.rfind('_')] = ':';
  }
  return name;
}

/// containerd uses the first directory that exists, and no other.
std::string directory_in_effect(const HostFiles& files, const std::vector<std::string>& roots,
                                const std::string& registry) {
  std::string escaped = registry;
  if (escaped.contains(':')) escaped.replace(escaped.rfind(':'), 1, "_") += '_';
  for (const fs::path root : roots)
    for (const std::string& name : {escaped, registry, std::string(kDefaultHost)})
      if (files.is_site_directory(root / name)) return root / name;
  return "";
}

std::string certificate_settings(const HostFiles& files, const std::string& directory) {
  std::string text;
  if (const auto cas = files.list(directory, ".crt"); !cas.empty()) text += "ca = " + nlohmann::json(cas).dump() + "\n";
  nlohmann::json clients;
  for (const std::string& certificate : files.list(directory, ".cert")) {
    const std::string key = fs::path(certificate).replace_extension(".key");
    clients.push_back(nlohmann::json::array({certificate, files.exists(key) ? key : ""}));
  }
  return clients.empty() ? text : text + "client = " + clients.dump() + "\n";
}

void find_relative_paths(const toml::node& node, bool is_path,
                         std::map<toml::source_position, const toml::node*>& found) {
  if (const toml::table* table = node.as_table()) {
    for (const auto& [key, value] : *table)
      if (key != "header") find_relative_paths(value, key == "ca" || key == "client", found);
  } else if (const toml::array* array = node.as_array()) {
    for (const toml::node& item : *array) find_relative_paths(item, is_path, found);
  } else if (const std::string path = node.value_or(""); is_path && !path.empty() && !path.starts_with('/')) {
    found[node.source().begin] = &node;
  }
}

/// What a directory configures, as the text of a hosts.toml. `is_moved`: for another directory.
Result<std::string> settings_in(const HostFiles& files, const std::string& directory, bool is_moved) {
  KR_TRY(std::string text, files.text_to_edit(directory + kHostsFile));
  KR_TRY(const toml::table hosts, parse_toml(directory + kHostsFile, text));
  std::map<toml::source_position, const toml::node*> relative;
  if (is_moved) find_relative_paths(hosts, false, relative);
  for (auto at = relative.rbegin(); at != relative.rend(); ++at) {
    const std::size_t begin = offset_of(text, at->first);
    text.replace(begin, offset_of(text, at->second->source().end) - begin,
                 nlohmann::json(directory + "/" + at->second->value_or("")).dump());
  }
  // Without the file, containerd uses the directory's certificates. Version 1.6 also does so if the file has no host.
  return hosts["host"] || hosts["ca"] || hosts["client"] ? text : certificate_settings(files, directory) + text;
}

bool has_third_party(const toml::table& hosts, const std::string& registry, const Mirror& mirror) {
  if (const toml::table* listed = hosts["host"].as_table())
    for (const auto& [url, host] : *listed)
      if (mirror.is_third_party(url.str(), registry)) return true;
  const std::string server = hosts["server"].value_or("");
  return !server.empty() && mirror.is_third_party(server, registry);
}

Result<> insert_agent(const std::string& path, std::string& text, const std::string& registry, const Mirror& mirror) {
  KR_TRY(const toml::table hosts, parse_toml(path, text));
  std::size_t first = text.size();  // hosts are tried in the order of the file
  if (const toml::table* listed = hosts["host"].as_table()) {
    for (const auto& [url, host] : *listed) {
      if (mirror.is_agent(url.str())) return {};
      first = std::min(first, offset_of(text, {host.source().begin.line, 1}));
    }
  }
  const bool is_own = mirror.is_own(registry);
  const std::string url = "http://" + mirror.agent();
  std::string entry = fmt::format("\n[host.\"{}\"]\n  capabilities = [\"pull\"{}]\n  dial_timeout = \"1s\"\n", url,
                                  is_own || !has_third_party(hosts, registry, mirror) ? ", \"resolve\"" : "");
  if (!is_own) entry += fmt::format("  header = {{{} = \"true\"}}\n", registry::kUpstreamOnlyHeader);
  if (auto rest = parse_toml(path, text.insert(first, entry)); rest && (*rest)["host"].is_table()) {
    (*rest)["host"].as_table()->erase(url);
    if (!hosts["host"]) rest->erase("host");
    if (*rest == hosts) return {};
  }
  return fail(Code::kConflict, "cannot add the agent to {}; write each of its hosts as a [host.\"URL\"] table", path);
}

}  // namespace

std::vector<std::string> site_directories(const HostFiles& files, const std::vector<std::string>& roots) {
  std::vector<std::string> found;
  for (const std::string& root : roots)
    for (const std::string& entry : files.list(root, ""))
      if (files.is_site_directory(entry)) found.push_back(entry);
  return found;
}

Result<> edit_hosts(const HostFiles& files, const std::vector<std::string>& roots, const Mirror& mirror, Edits& edits,
                    const std::set<std::string>& exempt) {
  std::set<std::string> registries = mirror.registries;
  if (mirror.is_for_all) {
    // _default does not apply to a registry with a directory, and hides the directories of later roots.
    registries.insert(kDefaultHost);
    registries.insert(exempt.begin(), exempt.end());
    for (const std::string& directory : site_directories(files, roots))
      if (!mirror.is_agent(registry_of(directory))) registries.insert(registry_of(directory));
  }
  for (const std::string& registry : registries) {
    const std::string source = directory_in_effect(files, roots, registry);
    const bool is_in_place = fs::path(source).parent_path() == roots.front() && registry_of(source) == registry;
    const std::string path = (is_in_place ? source : roots.front() + "/" + registry) + kHostsFile;
    std::string text;
    if (!source.empty()) {
      KR_TRY(text, settings_in(files, source, !is_in_place));
    }
    KR_TRY(const toml::table hosts, parse_toml(path, text));
    const toml::table* const listed = hosts["host"].as_table();
    if (!exempt.contains(registry) || (listed != nullptr && !listed->empty())) {
      KR_CHECK(insert_agent(path, text, registry, mirror));
    } else if (is_in_place || !mirror.is_for_all) {
      continue;  // Otherwise it needs a directory, so that our _default does not apply.
    }
    edits.files[path] = text;
  }
  // containerd 1.6 rejects a file without the table `host`.
  if (const std::string local = mirror.local_registry(); registry_of(directory_in_effect(files, roots, local)) != local)
    edits.files[roots.front() + "/" + local + kHostsFile] = fmt::format("server = \"http://{}\"\n\n[host]\n", local);
  return {};
}

Result<> gather_in_first_root(const HostFiles& files, const std::vector<std::string>& roots, Edits& edits) {
  for (const std::string& directory : site_directories(files, roots)) {
    const std::string registry = registry_of(directory);
    const std::string source = directory_in_effect(files, roots, registry);
    const std::string path = roots.front() + "/" + registry + kHostsFile;
    if (fs::path(source).parent_path() == roots.front() || edits.files.contains(path)) continue;
    KR_TRY(edits.files[path], settings_in(files, source, true));
  }
  return {};
}

Result<std::string> find_site_mirror(const HostFiles& files, const std::vector<std::string>& roots,
                                     const Mirror& mirror) {
  for (const std::string& directory : site_directories(files, roots)) {
    KR_TRY(const std::string text, files.text_to_edit(directory + kHostsFile));
    const auto hosts = parse_toml(directory, text);  // containerd ignores an invalid file
    if (hosts && has_third_party(*hosts, registry_of(directory), mirror)) return directory + kHostsFile;
  }
  return "";
}

}  // namespace kraken::tools::runtime
