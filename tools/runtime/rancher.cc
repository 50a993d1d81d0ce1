// registries.yaml of k3s and RKE2.

#include "config/registry_name.h"
#include "config/yaml_merge.h"
#include "src/base/json.h"
#include "tools/runtime/edits.h"

namespace kraken::tools::runtime {
namespace {

/// Null if it is absent.
Result<nlohmann::json> read_yaml_key(const HostFiles& files, const std::string& path, const char* key) {
  KR_TRY(const std::string text, files.text_to_edit(path));
  const auto converted = config::yaml_as_json(text);
  if (!converted) return std::unexpected(converted.error().within(path));
  auto settings = parse_json(*converted);
  if (!settings) return fail(Code::kInvalidArgument, "{}: {}", path, settings.error().detail);
  return settings->is_object() ? (*settings)[key] : nlohmann::json();
}

Result<bool> falls_back_to_registry(const HostFiles& files, const std::string& directory) {
  std::vector<std::string> paths = files.list(directory + "/config.yaml.d", ".yaml");
  paths.insert(paths.begin(), directory + "/config.yaml");
  bool falls_back = true;
  for (const std::string& path : paths) {
    KR_TRY(const nlohmann::json disabled, read_yaml_key(files, path, "disable-default-registry-endpoint"));
    if (!disabled.is_null()) falls_back = disabled == "false";
  }
  return falls_back;
}

}  // namespace

Result<Edits> edit_rancher(const HostFiles& files, const std::string& main_file, const Mirror& mirror) {
  KR_TRY(const nlohmann::json mirrors, read_yaml_key(files, main_file, "mirrors"));
  KR_TRY(const bool has_fallback, falls_back_to_registry(files, std::filesystem::path(main_file).parent_path()));
  std::set<std::string> registries = mirror.registries;
  if (mirror.is_for_all) {
    registries.insert(config::kEveryRegistry);
    for (const auto& entry : mirrors.items()) registries.insert(entry.key());
  }
  nlohmann::json added;
  for (const std::string& registry : registries) {
    const std::string in_effect = mirrors.contains(registry) ? registry : config::kEveryRegistry;
    nlohmann::json entry = mirrors.contains(in_effect) ? mirrors[in_effect] : nlohmann::json();
    if (mirrors.contains("<<") || entry.contains("<<") || !(entry.is_null() || entry.is_object()) ||
        !(mirrors.is_null() || mirrors.is_object()))
      return fail(Code::kInvalidArgument, "{}: write mirrors.{} as a map, without merge keys", main_file, in_effect);
    std::vector<std::string> endpoints;
    for (const auto& url : entry["endpoint"])
      if (url.is_string()) endpoints.push_back(url);
    if (endpoints.empty() && !has_fallback)
      return fail(Code::kConflict,
                  "with disable-default-registry-endpoint, the agent would become the only source of {}; give it an "
                  "endpoint in {}",
                  registry, main_file);
    if (in_effect != registry && mirror.is_own(registry)) entry.erase("rewrite");
    // A rewrite applies to the agent too, where the new name could be another image.
    entry["endpoint"] = mirror.with_agent(endpoints, registry, !entry.contains("rewrite"));
    added["mirrors"][registry] = entry;
  }
  if (const std::string local = mirror.local_registry(); !mirrors.contains(local))
    added["mirrors"][local] = {{"endpoint", nlohmann::json::array({"http://" + local})}};
  KR_TRY(const std::string text, files.text_to_edit(main_file));
  const auto merged = config::merge_yaml(text, added.dump());
  if (!merged) return std::unexpected(merged.error().within(main_file));
  return Edits{{{main_file, config::merge_yaml(text, "") == *merged ? text : *merged}}, {}};
}

}  // namespace kraken::tools::runtime
