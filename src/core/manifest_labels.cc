#include "src/core/manifest_labels.h"

#include "src/base/json_fields.h"
#include "src/core/manifest_json.h"

namespace kraken {

KR_MESSAGES(PlatformLabels)

std::string Annotations::at(std::string_view key) const {
  const auto found = all.find(key);
  return found == all.end() ? "" : found->second.value;
}

Result<ManifestLabels> ManifestLabels::read(std::string_view manifest, std::string_view what) {
  auto labels = parse_message<ManifestLabels>(manifest, {.values = kManifestValuesMax});
  if (!labels && labels.error().code == Code::kTooLarge)
    return fail(Code::kTooLarge, "the {} is too large: {}", what, labels.error().detail);
  if (!labels) return fail(Code::kInvalidArgument, "the {} is not valid JSON", what);
  return labels;
}

}  // namespace kraken
