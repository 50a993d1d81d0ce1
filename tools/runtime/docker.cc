// Docker's daemon.json, which can mirror only Docker Hub, and the hosts.toml files that version 28 and later read.
// Where such a file lists a host, Docker ignores the mirrors and insecure registries of daemon.json.

#include <algorithm>
#include <sstream>
#include <utility>

#include "config/registry_name.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/registry/oci/mirror_request.h"
#include "tools/runtime/hosts_directories.h"

namespace kraken::tools::runtime {
namespace {

/// The file that passes this flag to dockerd, or "".
Result<std::string> find_docker_flag(const HostFiles& files, std::string_view flag) {
  std::vector<std::string> paths = files.list("/etc/systemd/system/docker.service.d", ".conf");
  paths.insert(paths.end(), {"/etc/default/docker", "/etc/sysconfig/docker", "/etc/systemd/system/docker.service",
                             "/lib/systemd/system/docker.service"});
  for (const std::string& path : paths) {
    KR_TRY(const Content text, files.read(path));
    std::istringstream lines(text.value_or(""));
    for (std::string line; std::getline(lines, line);)
      if (line.find(flag) < line.find('#')) return path;
  }
  return "";
}

/// What the site has told dockerd about registries, outside hosts.toml files.
struct DaemonSettings {
  std::vector<std::string> mirrors;
  std::string mirror_flag;         // the file that has one
  std::set<std::string> insecure;  // by name
  std::string any_insecure;        // a network or a flag, by which any registry may be insecure
};

Result<std::vector<std::string>> list_at(const nlohmann::ordered_json& settings, const char* key,
                                         const std::string& path) {
  std::vector<std::string> items;
  const auto list = settings.find(key);
  if (list == settings.end() || list->is_null()) return items;
  if (!list->is_array()) return fail(Code::kInvalidArgument, "{}: {} is not a list", path, key);
  for (const auto& item : *list)
    if (item.is_string()) items.push_back(item.get<std::string>());
  return items;
}

Result<DaemonSettings> read_daemon(const HostFiles& files, const nlohmann::ordered_json& settings,
                                   const std::string& path) {
  DaemonSettings daemon;
  KR_TRY(daemon.mirrors, list_at(settings, "registry-mirrors", path));
  KR_TRY(daemon.mirror_flag, find_docker_flag(files, "--registry-mirror"));
  KR_TRY(const std::string flag, find_docker_flag(files, "--insecure-registry"));
  if (!flag.empty()) daemon.any_insecure = "--insecure-registry in " + flag;
  KR_TRY(const auto insecure, list_at(settings, "insecure-registries", path));
  for (std::string_view name : insecure) {
    if (name.contains("://")) name.remove_prefix(name.find("://") + 3);
    if (config::check_registry_name(name)) {
      daemon.insecure.emplace(name);
    } else if (!name.starts_with("127.") && name != "::1/128") {
      daemon.any_insecure = fmt::format("{} in insecure-registries", name);
    }
  }
  return daemon;
}

/// Leaves out the registries that depend on the daemon's settings.
Result<> edit_docker_hosts(const HostFiles& files, const DaemonSettings& daemon, Mirror mirror, Edits& edits) {
  std::set<std::string> exempt = daemon.insecure;
  if (!daemon.any_insecure.empty()) {
    if (std::exchange(mirror.is_for_all, false) || mirror.registries.size() > mirror.registries.count(kDockerHub))
      edits.notes.push_back(
          fmt::format("mirrors would turn off {}, so only Docker Hub gets one; list those registries "
                      "by name in daemon.json",
                      daemon.any_insecure));
    exempt.insert(mirror.registries.begin(), mirror.registries.end());
  }
  for (const std::string& name : daemon.insecure)
    if (mirror.registries.contains(name))
      edits.notes.push_back(
          fmt::format("a mirror would turn off insecure-registries for {}, so it gets none; use "
                      "`docker pull {}/IMAGE`",
                      name, mirror.local_registry()));
  exempt.erase(kDockerHub);
  const auto is_sites = [&](const std::string& url) { return !mirror.is_agent(url); };
  if (!daemon.mirror_flag.empty() || std::ranges::any_of(daemon.mirrors, is_sites)) exempt.insert(kDockerHub);
  return edit_hosts(files, {kDockerHosts}, mirror, edits, exempt);
}

}  // namespace

Result<Edits> edit_docker(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  KR_TRY(const std::string text, files.text_to_edit(main_file));
  const bool is_blank = trim(text, " \t\r\n").empty();
  KR_TRY(auto settings, parse_json_object<nlohmann::ordered_json>(is_blank ? "{}" : text, main_file));
  KR_TRY(const DaemonSettings daemon, read_daemon(files, settings, main_file));
  Edits edits;
  KR_CHECK(edit_docker_hosts(files, daemon, mirror, edits));
  if (mirror.is_for_all || mirror.registries.size() > mirror.registries.count(kDockerHub))
    edits.notes.push_back(fmt::format(
        "before version 28, or without containerd's image store, only Docker Hub is mirrored; use `docker pull "
        "{}/IMAGE` or kraken-pull.sh for other registries",
        mirror.local_registry()));
  if (!mirror.registries.contains(kDockerHub)) return edits;
  edits.files[main_file] = text;
  if (std::ranges::any_of(daemon.mirrors, [&](const std::string& url) { return mirror.is_agent(url); })) return edits;
  if (!daemon.mirror_flag.empty())
    return fail(Code::kConflict,
                "{} passes --registry-mirror, so dockerd would not start with a mirror in daemon.json; move it there, "
                "or select the other runtimes with --runtime",
                daemon.mirror_flag);
  std::vector<std::string> mirrors = daemon.mirrors;
  if (mirror.is_own(kDockerHub)) {
    mirrors.insert(mirrors.begin(), "http://" + mirror.agent());
  } else {  // the site's mirrors keep deciding what a tag is
    mirrors.push_back(fmt::format("http://{}:{}", registry::kDockerHubMirrorHost, mirror.port));
  }
  settings["registry-mirrors"] = mirrors;
  edits.files[main_file] = settings.dump(2) + "\n";
  return edits;
}

}  // namespace kraken::tools::runtime
