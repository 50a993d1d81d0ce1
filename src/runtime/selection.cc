#include "src/runtime/selection.h"

#include "config/registry_name.h"
#include "config/yaml_merge.h"
#include "src/runtime/toml_text.h"
#include "storage/backend/factory.h"

namespace kraken::tools::runtime {
namespace {

using Names = std::set<std::string>;

struct ClusterList {
  Names registries;
  Names names;
  Names upstreams;
  bool rejects_unknown = false;
};

struct Choices {
  Names registries;
  Names own;  // have stood for the cluster, so the host's images may be named after them
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Choices, registries, own)

Result<ClusterList> parse_list(const Result<std::string>& text) {
  if (!text && text.error().code != Code::kNotFound)
    return fail(Code::kUnavailable, "cannot get the cluster's registries: {}", text.error().detail);
  try {
    const auto list = nlohmann::json::parse(text.value_or(""));
    return ClusterList{list.at("registries"), list.at("names"), list.at("upstreams"), list.at("rejects_unknown")};
  } catch (const nlohmann::json::exception&) {
    return fail(
        Code::kUnavailable,
        "the agent or the nodes run a release before 0.4.0, which cannot keep registries apart; upgrade them first");
  }
}

/// Release 0.3.0 saved no list, and put the agent first in each entry.
Names registries_written_earlier(const HostFiles& files) {
  Names names;
  const auto text_of = [&](const std::string& path) { return files.read(path).value_or("").value_or(""); };
  for (const std::filesystem::path path : files.written("containerd"))
    if (path.filename() == "hosts.toml") names.insert(path.parent_path().filename());
  if (!files.written("docker").empty()) names.insert(kDockerHub);
  for (const std::string& path : files.written("podman")) {
    const toml::table settings = parse_toml(path, text_of(path)).value_or(toml::table());
    for (std::size_t i = 0; const auto entry = settings["registry"][i]; ++i)
      if (entry["mirror"][0]["location"].value_or(std::string()).starts_with("127.0.0.1:"))
        names.insert(entry["prefix"].value_or(""));
  }
  for (const char* runtime : {"k3s", "rke2"}) {
    for (const std::string& path : files.written(runtime)) {
      auto settings = nlohmann::json::parse(config::yaml_as_json(text_of(path)).value_or("{}"));
      for (const auto& entry : settings["mirrors"].items())
        if (entry.value().dump().contains("[\"http://127.0.0.1:")) names.insert(entry.key());
    }
  }
  std::erase_if(names,
                [](const std::string& name) { return name != "_default" && !config::check_registry_name(name); });
  return names;
}

Result<Choices> read_choices(const HostFiles& files) {
  KR_TRY(const Content text, files.read_choices());
  if (!text) {
    Choices earlier{registries_written_earlier(files), {}};
    for (const std::string& name : earlier.registries)
      if (name != "_default") earlier.own.insert(backend::canonical_host(name));
    return earlier;
  }
  try {
    return nlohmann::json::parse(*text).get<Choices>();
  } catch (const nlohmann::json::exception&) {
    return fail(Code::kCorrupt,
                "the saved list of registries is invalid; run `kraken runtime remove`, then configure again");
  }
}

}  // namespace

Result<Selection> select_registries(const HostFiles& files, std::uint16_t port, const Result<std::string>& listed,
                                    Names chosen, bool adds_cluster_list) {
  KR_TRY(const ClusterList cluster, parse_list(listed));
  KR_TRY(const Choices before, read_choices(files));
  if (chosen.empty()) chosen = before.registries;
  if (chosen.empty() && cluster.registries.empty()) chosen = {kDockerHub};
  if (chosen.erase("_default") > 0) chosen.insert(config::kEveryRegistry);

  Selection selection;
  Mirror& mirror = selection.mirror;
  mirror = {.port = port, .registries = chosen, .own = cluster.names};
  if (adds_cluster_list) mirror.registries.insert(cluster.registries.begin(), cluster.registries.end());
  mirror.is_for_all = mirror.registries.erase(config::kEveryRegistry) > 0;
  if (mirror.is_for_all) {
    mirror.registries.insert(cluster.upstreams.begin(), cluster.upstreams.end());
    if (cluster.registries.empty()) mirror.registries.insert(cluster.names.begin(), cluster.names.end());
  }
  if (!cluster.rejects_unknown) mirror.own.insert(before.own.begin(), before.own.end());
  for (const std::string& upstream : cluster.upstreams) mirror.own.erase(upstream);

  Choices after;
  for (const std::string& name : chosen)
    if (!cluster.registries.contains(name)) after.registries.insert(name);  // the others follow the cluster's list
  for (const std::string& name : mirror.registries) {
    KR_CHECK(config::check_registry_name(name));
    const std::string host = backend::canonical_host(name);
    if (mirror.is_own(host)) after.own.insert(host);
    if (cluster.names.contains(host) || cluster.upstreams.contains(host)) continue;
    selection.notes.push_back(fmt::format("{} is in neither registry.names nor registry.mirrors of the nodes, so {}",
                                          name,
                                          mirror.is_own(host) ? "the cluster's own images keep answering for it"
                                                              : "the agent serves none of its images"));
  }
  selection.choices = nlohmann::json(after).dump(2) + "\n";
  return selection;
}

}  // namespace kraken::tools::runtime
