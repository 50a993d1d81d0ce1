#pragma once
// Many small blobs in one response: for each, its metainfo as a line of JSON, and then its bytes.
// Threads: pure functions.

#include "src/core/metainfo.h"

namespace kraken {

inline constexpr std::uint64_t kBundledBlobBytesMax = 256 << 10;
/// What an agent asks for at once: of the blobs, without their metainfo.
inline constexpr std::uint64_t kBundleBytesMax = 2 << 20;

struct BundledBlob {
  MetaInfo metainfo;
  std::string content;
};

void add_to_bundle(std::string& bundle, std::string_view metainfo_json, std::string_view content);
/// Verifies each blob against its digest.
Result<std::vector<BundledBlob>> parse_bundle(std::string_view bundle);

}  // namespace kraken
