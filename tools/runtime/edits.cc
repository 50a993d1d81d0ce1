#include "tools/runtime/edits.h"

#include <toml++/toml.h>

#include <algorithm>
#include <sstream>

#include "config/yaml_merge.h"

namespace kraken::tools::runtime {
namespace {

constexpr const char* kDockerHub = "docker.io";
constexpr const char* kHostsDirectory = "/etc/containerd/certs.d";

/// Edits start from the original, so that a registry can be dropped from the list again.
Result<std::string> text_to_edit(const HostFiles& files, const std::string& path) {
  auto content = files.original(path);
  if (!content) content = files.read(path);
  KR_CHECK(content);
  return content->value_or("");
}

Result<toml::table> parse_toml(const std::string& path, const std::string& text) {
  try {
    return toml::parse(text);
  } catch (const toml::parse_error& error) {
    return fail(Code::kInvalidArgument, "{}:{}: {}", path, error.source().begin.line, error.description());
  }
}

/// Lines count from 1.
std::size_t line_offset(const std::string& text, std::size_t line) {
  std::size_t offset = 0;
  while (--line > 0 && offset < text.size()) offset = std::min(text.find('\n', offset), text.size() - 1) + 1;
  return offset;
}

const char* images_plugin(const toml::table& settings) {
  const int version = settings["version"].value_or(1);
  return version >= 3 ? "io.containerd.cri.v1.images" : version == 2 ? "io.containerd.grpc.v1.cri" : "cri";
}

/// Sets config_path to one directory, and returns it. Edits the text in place, to keep its comments.
Result<std::string> set_config_path(const std::string& path, std::string& text) {
  KR_TRY(const toml::table settings, parse_toml(path, text));
  if (settings.empty()) return set_config_path(path, text.insert(0, "version = 2\n"));  // read by 1.x and 2.x
  const char* const plugin = images_plugin(settings);
  const auto registry = settings["plugins"][plugin]["registry"];
  bool has_old_settings = registry["mirrors"].is_table() && !registry["mirrors"].as_table()->empty();
  if (const auto* configs = registry["configs"].as_table())
    for (const auto& [host, entry] : *configs) has_old_settings = has_old_settings || entry.at_path("tls");
  if (has_old_settings)
    return fail(Code::kConflict,
                "{} has registry.mirrors or registry.configs.*.tls, which containerd rejects together with "
                "config_path; move them to hosts.toml files first",
                path);

  // With a list of directories, containerd 2.2 ignores all mirrors.
  const std::string present = registry["config_path"].value_or("");
  const std::string directory = present.empty() ? kHostsDirectory : present.substr(0, present.find(':'));
  if (!directory.starts_with('/')) return fail(Code::kConflict, "{}: config_path must be an absolute path", path);
  if (directory == present) return directory;
  const std::string value = nlohmann::json(directory).dump();
  if (const toml::node* old = registry["config_path"].node()) {
    const auto& at = old->source();
    text.replace(line_offset(text, at.begin.line) + at.begin.column - 1, at.end.column - at.begin.column, value);
  } else if (const auto longer =
                 fmt::format("{}\n[plugins.\"{}\".registry]\n  config_path = {}\n", text, plugin, value);
             !registry || parse_toml(path, longer)) {
    text = longer;
  } else {
    if (!text.ends_with('\n')) text += '\n';
    text.insert(line_offset(text, registry.node()->source().begin.line + 1), "  config_path = " + value + "\n");
  }
  const auto edited = parse_toml(path, text);
  if (edited && (*edited)["plugins"][plugin]["registry"]["config_path"].value<std::string>() == directory)
    return directory;
  return fail(Code::kConflict, "cannot edit {}; set config_path = {} in [plugins.\"{}\".registry]", path, value,
              plugin);
}

/// What containerd does for a registry without a hosts.toml: it uses the certificates in its directory, or _default.
Result<std::string> implied_hosts(const HostFiles& files, const std::string& directory, const std::string& registry) {
  std::string text;
  if (const auto cas = files.list(directory + "/" + registry, ".crt"); !cas.empty())
    text += "ca = " + nlohmann::json(cas).dump() + "\n";
  nlohmann::json clients;
  for (const std::string& certificate : files.list(directory + "/" + registry, ".cert")) {
    const std::string key = std::filesystem::path(certificate).replace_extension(".key");
    clients.push_back(nlohmann::json::array({certificate, files.exists(key) ? key : ""}));
  }
  if (!clients.empty()) text += "client = " + clients.dump() + "\n";
  if (const std::string defaults = directory + "/_default/hosts.toml"; text.empty() && files.exists(defaults))
    return text_to_edit(files, defaults);
  return fmt::format("server = \"https://{}\"\n{}", registry == kDockerHub ? "registry-1.docker.io" : registry, text);
}

Result<Edits> edit_containerd(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  Edits edits;
  KR_TRY(edits.files[main_file], text_to_edit(files, main_file));
  KR_TRY(const std::string directory, set_config_path(main_file, edits.files[main_file]));
  for (const std::string& registry : mirror.registries) {
    const std::string path = fmt::format("{}/{}/hosts.toml", directory, registry);
    KR_TRY(std::string text, text_to_edit(files, path));
    if (text.empty()) {
      KR_TRY(text, implied_hosts(files, directory, registry));
    }
    KR_TRY(const toml::table hosts, parse_toml(path, text));
    if (!hosts["host"]["http://" + mirror.agent]) {
      // Hosts are tried in the order of the file.
      const std::size_t first =
          hosts["host"] ? line_offset(text, hosts["host"].node()->source().begin.line) : text.size();
      text.insert(
          first,
          fmt::format("\n[host.\"http://{}\"]\n  capabilities = [\"pull\", \"resolve\"]\n  dial_timeout = \"1s\"\n",
                      mirror.agent));
      KR_CHECK(parse_toml(path, text));
    }
    edits.files[path] = text;
  }
  edits.notes.push_back(fmt::format("ctr uses mirrors only with --hosts-dir {}", directory));
  return edits;
}

Result<Edits> edit_containers(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  // A later file replaces the whole entry of a prefix, so ours repeats what the earlier ones say.
  std::map<std::string, toml::table> entries;
  std::vector<std::string> sources = files.list("/etc/containers/registries.conf.d", ".conf");
  sources.insert(sources.begin(), "/etc/containers/registries.conf");
  for (const std::string& path : sources) {
    KR_TRY(const std::string text, text_to_edit(files, path));
    KR_TRY(const toml::table settings, parse_toml(path, text));
    if (!settings["registry"].is_array_of_tables()) continue;
    for (const toml::node& item : *settings["registry"].as_array()) {
      const toml::table& entry = *item.as_table();
      const std::string prefix = entry[entry.contains("prefix") ? "prefix" : "location"].value_or("");
      if (!mirror.registries.contains(prefix) && path != main_file) continue;
      if (path > main_file)
        return fail(Code::kConflict, "{} would override the mirror of {}; rename it to sort before {}", path, prefix,
                    main_file);
      entries[prefix] = entry;
    }
  }
  for (const std::string& registry : mirror.registries) {
    toml::table& entry = entries[registry];
    entry.insert("prefix", registry);
    entry.insert("location", registry);
    if (!entry["mirror"].is_array()) entry.insert_or_assign("mirror", toml::array{});
    if (entry["mirror"][0]["location"].value<std::string>() == mirror.agent) continue;
    toml::array& mirrors = *entry["mirror"].as_array();
    mirrors.insert(mirrors.cbegin(), toml::table{{"location", mirror.agent}, {"insecure", true}});
  }
  toml::array all;
  for (const auto& [prefix, entry] : entries) all.push_back(entry);
  std::ostringstream text;
  text << toml::table{{"registry", all}} << "\n";
  return Edits{{{main_file, text.str()}},
               {"a user's own ~/.config/containers/registries.conf replaces these settings"}};
}

Result<Edits> edit_docker(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  Edits edits;
  if (mirror.registries.size() > mirror.registries.count(kDockerHub))
    edits.notes.push_back(fmt::format(
        "only Docker Hub can be mirrored; for other registries use `docker pull {}/IMAGE` or kraken-pull.sh",
        mirror.agent));
  if (!mirror.registries.contains(kDockerHub)) return edits;
  KR_TRY(const std::string text, text_to_edit(files, main_file));
  auto settings = nlohmann::ordered_json::parse(text.find_first_not_of(" \t\r\n") == std::string::npos ? "{}" : text,
                                                nullptr, false);
  if (!settings.is_object()) return fail(Code::kInvalidArgument, "{} is not a valid JSON object", main_file);
  auto& mirrors = settings["registry-mirrors"];
  if (mirrors.is_null()) mirrors = nlohmann::ordered_json::array();
  if (!mirrors.is_array()) return fail(Code::kInvalidArgument, "{}: registry-mirrors is not a list", main_file);
  const nlohmann::ordered_json url = "http://" + mirror.agent;
  const bool is_listed = std::find(mirrors.begin(), mirrors.end(), url) != mirrors.end();
  mirrors.insert(mirrors.begin(), url);
  edits.files[main_file] = is_listed ? text : settings.dump(2) + "\n";
  return edits;
}

Result<Edits> edit_rancher(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  nlohmann::json added;
  for (const std::string& registry : mirror.registries)
    added["mirrors"][registry]["endpoint"].push_back("http://" + mirror.agent);
  KR_TRY(const std::string text, text_to_edit(files, main_file));
  const auto merged = config::merge_yaml(text, added.dump());
  if (!merged) return std::unexpected(merged.error().within(main_file));
  return Edits{{{main_file, config::merge_yaml(text, "") == *merged ? text : *merged}}, {}};
}

}  // namespace

Result<ContainerdMirrors> read_containerd(const HostFiles& files, const std::string& main_file, std::uint16_t port) {
  const auto read = [&](const std::string& path) -> Result<toml::table> {
    KR_TRY(const Content text, files.read(path));
    return parse_toml(path, text.value_or(""));
  };
  KR_TRY(const toml::table settings, read(main_file));
  const auto registry = settings["plugins"][images_plugin(settings)]["registry"];
  ContainerdMirrors found;
  found.config_path = registry["config_path"].value_or("");
  found.has_old_mirrors = registry["mirrors"].is_table() && !registry["mirrors"].as_table()->empty();
  std::istringstream directories(found.config_path.empty() ? kHostsDirectory : found.config_path);
  for (std::string directory; std::getline(directories, directory, ':');) {
    for (const std::string& entry : files.list(directory, "")) {
      const std::string path = entry + "/hosts.toml";
      if (!files.exists(path)) continue;
      KR_TRY(const toml::table hosts, read(path));
      if (!hosts["host"].is_table()) continue;
      for (const auto& [url, host] : *hosts["host"].as_table()) {
        if (!url.str().contains(fmt::format(":{}", port))) continue;
        found.registries.insert(std::filesystem::path(entry).filename());
        const toml::array* const allowed = host.at_path("capabilities").as_array();
        const auto is_resolve = [](const toml::node& one) { return one.value<std::string>() == "resolve"; };
        if (allowed != nullptr && std::none_of(allowed->begin(), allowed->end(), is_resolve))
          found.without_resolve = path;
      }
    }
  }
  return found;
}

std::span<const Runtime> runtimes() {
  static const std::vector<Runtime> all{
      {"containerd",
       {"/etc/containerd", "/usr/bin/containerd", "/usr/local/bin/containerd"},
       "/etc/containerd/config.toml",
       "run `systemctl restart containerd`",
       edit_containerd},
      {"docker",
       {"/etc/docker", "/usr/bin/dockerd", "/usr/sbin/dockerd"},
       "/etc/docker/daemon.json",
       "run `systemctl restart docker`",
       edit_docker},
      {"podman",
       {"/etc/containers", "/etc/crio"},
       "/etc/containers/registries.conf.d/50-kraken.conf",
       "on a host with CRI-O, run `systemctl reload crio`",
       edit_containers},
      {"k3s",
       {"/etc/rancher/k3s", "/var/lib/rancher/k3s"},
       "/etc/rancher/k3s/registries.yaml",
       "restart k3s or k3s-agent",
       edit_rancher},
      {"rke2",
       {"/etc/rancher/rke2", "/var/lib/rancher/rke2"},
       "/etc/rancher/rke2/registries.yaml",
       "restart rke2-server or rke2-agent",
       edit_rancher},
  };
  return all;
}

}  // namespace kraken::tools::runtime
