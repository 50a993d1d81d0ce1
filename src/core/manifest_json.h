#pragma once
// Builds only the parts of a manifest's JSON that Manifest::parse reads, so that its memory is bounded for any blob
// that is presented as a manifest. Threads: pure functions.

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string_view>

namespace kraken {

/// Enough for the most references, each with a platform and annotations. Pushes beyond it are refused.
inline constexpr std::size_t kManifestValuesMax = 150'000;

/// None if `body` is not JSON. Lists of descriptors end after kManifestReferencesMax + 1 entries, `urls` after one, and
/// the manifest's annotations after kManifestValuesMax values.
std::optional<nlohmann::json> parse_manifest_json(std::string_view body);

}  // namespace kraken
