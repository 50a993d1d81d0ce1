#pragma once
// A single file as an OCI artifact.

#include <nlohmann/json.hpp>
#include <string>

#include "src/core/digest.h"
#include "src/core/manifest.h"

namespace kraken::tools {

inline constexpr const char* kEmptyConfig = "{}";

inline nlohmann::json descriptor_of(std::string_view type, std::string_view content) {
  return {{"mediaType", type}, {"digest", Digest::of(content).str()}, {"size", content.size()}};
}

/// References kEmptyConfig and `content`.
inline std::string artifact_manifest(std::string_view type, std::string_view content) {
  return nlohmann::json{{"schemaVersion", 2},
                        {"mediaType", media_type::kOciManifest},
                        {"artifactType", type},
                        {"config", descriptor_of("application/vnd.oci.empty.v1+json", kEmptyConfig)},
                        {"layers", nlohmann::json::array({descriptor_of(type, content)})}}
      .dump();
}

}  // namespace kraken::tools
