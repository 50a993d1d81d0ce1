// Docker's daemon.json.

#include <sstream>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/registry/oci/mirror_request.h"
#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {
namespace {

Result<> check_docker_flags(const HostFiles& files) {
  std::vector<std::string> paths = files.list("/etc/systemd/system/docker.service.d", ".conf");
  paths.insert(paths.end(), {"/etc/default/docker", "/etc/sysconfig/docker", "/etc/systemd/system/docker.service",
                             "/lib/systemd/system/docker.service"});
  for (const std::string& path : paths) {
    KR_TRY(const Content text, files.read(path));
    std::istringstream lines(text.value_or(""));
    for (std::string line; std::getline(lines, line);)
      if (line.find("--registry-mirror") < line.find('#'))
        return fail(Code::kConflict,
                    "{} passes --registry-mirror, so dockerd would not start with a mirror in daemon.json; move it "
                    "there, or select the other runtimes with --runtime",
                    path);
  }
  return {};
}

}  // namespace

Result<Edits> edit_docker(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  Edits edits;
  if (mirror.registries.size() > mirror.registries.count(kDockerHub))
    edits.notes.push_back(fmt::format(
        "only Docker Hub can be mirrored; for other registries use `docker pull {}/IMAGE` or kraken-pull.sh",
        mirror.agent()));
  if (!mirror.registries.contains(kDockerHub)) return edits;
  KR_TRY(const std::string text, files.text_to_edit(main_file));
  const bool is_blank = trim(text, " \t\r\n").empty();
  KR_TRY(auto settings, parse_json_object<nlohmann::ordered_json>(is_blank ? "{}" : text, main_file));
  auto& mirrors = settings["registry-mirrors"];
  if (mirrors.is_null()) mirrors = nlohmann::ordered_json::array();
  if (!mirrors.is_array()) return fail(Code::kInvalidArgument, "{}: registry-mirrors is not a list", main_file);
  edits.files[main_file] = text;
  for (const auto& url : mirrors)
    if (url.is_string() && mirror.is_agent(url.get<std::string>())) return edits;
  KR_CHECK(check_docker_flags(files));
  if (mirror.is_own(kDockerHub)) {
    mirrors.insert(mirrors.begin(), "http://" + mirror.agent());
  } else {  // the site's mirrors keep deciding what a tag is
    mirrors.push_back(fmt::format("http://{}:{}", registry::kDockerHubMirrorHost, mirror.port));
  }
  edits.files[main_file] = settings.dump(2) + "\n";
  return edits;
}

}  // namespace kraken::tools::runtime
