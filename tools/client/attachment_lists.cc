#include "tools/client/attachment_lists.h"

#include <set>

#include "src/base/json.h"

namespace kraken::client {
namespace {

/// Signatures of one payload share a digest, and differ in their annotations.
nlohmann::json identity_of(const nlohmann::json& entry, bool is_index) {
  return is_index ? nlohmann::json(string_at(entry, "/digest")) : entry;
}

nlohmann::json missing_from(const nlohmann::json& list, const nlohmann::json& entries, bool is_index) {
  std::set<nlohmann::json> listed;
  for (const nlohmann::json& entry : list) listed.insert(identity_of(entry, is_index));
  nlohmann::json missing = nlohmann::json::array();
  for (const nlohmann::json& entry : entries)
    if (!listed.contains(identity_of(entry, is_index))) missing.push_back(entry);
  return missing;
}

/// cosign adds to a list only if its configuration names every layer. Those are not compressed.
Result<> store_configuration(Registry& registry, nlohmann::json& list) {
  nlohmann::json digests = nlohmann::json::array();
  for (const nlohmann::json& layer : list["layers"]) digests.push_back(string_at(layer, "/digest"));
  const nlohmann::json root = {{"type", "layers"}, {"diff_ids", std::move(digests)}};
  const std::string text =
      nlohmann::json{{"architecture", ""}, {"os", ""}, {"config", nlohmann::json::object()}, {"rootfs", root}}.dump();
  list["config"] = {
      {"mediaType", string_at(list, "/config/mediaType")}, {"digest", Digest::of(text).str()}, {"size", text.size()}};
  return registry.run(registry.put_blob(text));
}

}  // namespace

Result<LayoutManifest> with_present_entries(Registry& registry, const std::string& tag, LayoutManifest ours) {
  const bool is_index = !tag.contains('.');
  if (!is_index && !tag.ends_with(".sig") && !tag.ends_with(".att")) return ours;
  KR_TRY(const auto present, registry.run(registry.find_manifest(tag)));
  if (!present || *present == ours.body) return ours;
  const char* const key = is_index ? "manifests" : "layers";
  nlohmann::json list = json_or_null(*present), own = json_or_null(ours.body);
  if (!list.is_object() || !list[key].is_array() || !own[key].is_array())
    return fail(Code::kAlreadyExists, "the destination's tag {} is no list of attachments like ours; delete it", tag);
  const nlohmann::json added = missing_from(list[key], own[key], is_index);
  if (added.empty()) return LayoutManifest::of(*present);
  if (missing_from(own[key], list[key], is_index).empty()) return ours;
  list[key].insert(list[key].end(), added.begin(), added.end());
  if (!is_index) KR_CHECK(store_configuration(registry, list));
  return LayoutManifest::of(list.dump());
}

}  // namespace kraken::client
