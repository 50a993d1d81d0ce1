#include "src/core/manifest_labels.h"

#include "src/base/json_fields.h"
#include "src/core/json_shape.h"
#include "src/core/manifest_json.h"

namespace kraken {

KR_MESSAGES(PlatformLabels)

std::string Annotations::at(std::string_view key) const {
  const auto found = all.find(key);
  return found == all.end() ? "" : found->second.value;
}

Result<ManifestLabels> ManifestLabels::read(std::string_view manifest, std::string_view what) {
  if (json_shape(manifest).values > kManifestValuesMax) return fail(Code::kTooLarge, "the {} is too large", what);
  auto labels = parse_message<ManifestLabels>(manifest);
  if (!labels) return fail(Code::kInvalidArgument, "the {} is not valid JSON", what);
  return labels;
}

}  // namespace kraken
