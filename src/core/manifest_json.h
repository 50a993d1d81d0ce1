#pragma once
// Builds only the parts of a manifest's JSON that Manifest::parse reads, so that its memory is bounded for any blob
// that is presented as a manifest. Threads: pure functions.

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string_view>

#include "src/base/error.h"

namespace kraken {

/// Enough for the most references, each with a platform and annotations. Pushes beyond it are refused.
inline constexpr std::size_t kManifestValuesMax = 150'000;

/// Lists of descriptors end after kManifestReferencesMax + 1 entries, `urls` after one, and
/// the manifest's annotations after kManifestValuesMax values.
Result<nlohmann::json> parse_manifest_json(std::string_view body);

/// Fails for a body that begins like a manifest and cannot be read, so that nobody knows whether it is one.
Result<> check_manifest_is_legible(std::string_view body);

}  // namespace kraken
