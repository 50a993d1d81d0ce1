#include "src/core/manifest_json.h"

#include <nlohmann/json.hpp>
#include <vector>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/core/manifest.h"

namespace kraken {
namespace {

using nlohmann::json;

class ManifestBuilder final : public JsonBuilder<ManifestBuilder> {
 public:
  json take() { return std::move(document_); }

  bool key(string_t& name) override {
    key_ = name;
    return true;
  }

 private:
  friend JsonBuilder<ManifestBuilder>;

  /// A leaf is kept without its contents.
  enum class Part : std::uint8_t { kSkipped, kLeaf, kManifest, kDescriptors, kDescriptor, kUrls, kAnnotations };
  struct Value {
    Part part = Part::kSkipped;
    json* built = nullptr;
  };

  Part next_part_of(const Value& parent) {
    using enum Part;
    if (parent.part == kAnnotations) return ++annotations_ <= kManifestValuesMax ? kAnnotations : kSkipped;
    if (parent.part == kDescriptors) return parent.built->size() <= kManifestReferencesMax ? kDescriptor : kSkipped;
    if (parent.part == kUrls) return parent.built->empty() ? kLeaf : kSkipped;
    if (parent.part == kDescriptor && parent.built->is_object()) {
      if (key_ == "digest" || key_ == "size" || key_ == "mediaType") return kLeaf;
      if (key_ == "urls") return kUrls;
    }
    if (parent.part == kManifest && parent.built->is_object()) {
      if (key_ == "schemaVersion" || key_ == "mediaType" || key_ == "artifactType") return kLeaf;
      if (key_ == "config" || key_ == "subject") return kDescriptor;
      if (key_ == "layers" || key_ == "manifests") return kDescriptors;
      if (key_ == "annotations") return kAnnotations;
    }
    return kSkipped;
  }

  Value add(const auto& value) {
    if (open_.empty()) return {Part::kManifest, &(document_ = json(value))};
    const Part part = next_part_of(open_.back());
    if (part == Part::kSkipped) return {};
    json& parent = *open_.back().built;
    return {part, parent.is_array() ? &parent.emplace_back(value) : &(parent[key_] = json(value))};
  }

  bool scalar(const auto& value) {
    add(value);
    return true;
  }
  bool open(json::value_t type) {
    open_.push_back(add(type));
    return true;
  }
  bool close() {
    open_.pop_back();
    return true;
  }

  json document_;
  std::vector<Value> open_;
  std::string key_;
  std::size_t annotations_ = 0;
};

}  // namespace

Result<json> parse_manifest_json(std::string_view body) {
  // The builder bounds the values, so that a stored manifest with any number of them stays readable.
  constexpr JsonLimits kLimits{.bytes = kManifestBytesMax, .values = kManifestBytesMax, .depth = 64};
  ManifestBuilder builder;
  KR_CHECK(scan_json(body, kLimits, &builder));
  return Result<json>(std::in_place, builder.take());
}

Result<> check_manifest_is_legible(std::string_view body) {
  if (trim_start(body, " \t\r\n").starts_with('{')) KR_CHECK(parse_manifest_json(body));
  return {};
}

}  // namespace kraken
