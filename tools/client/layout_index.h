#pragma once
// What an OCI image layout contains: its index.json, and how the manifests in it belong together. Blocks.

#include <filesystem>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "src/base/json_limits.h"
#include "src/core/manifest.h"

namespace kraken::client {

inline constexpr const char* kBlobDirectory = "blobs/sha256";
inline constexpr const char* kTagKey = "org.opencontainers.image.ref.name";
inline constexpr const char* kNameKey = "io.containerd.image.name";
/// Enough for about 200,000 images.
inline constexpr JsonLimits kIndexLimits{.bytes = 64 << 20};

/// An image of a layout, by the names under which it was pulled. Either may be empty.
struct LayoutImage {
  Digest digest;
  std::string repository, tag;
};

struct LayoutContents {
  /// Without signatures and other attachments, in the order in which they were added.
  std::vector<LayoutImage> images;
  std::multimap<Digest, LayoutImage> attachments;  // by subject
};
/// Takes time in proportion to the layout's size, so a command calls it once.
Result<LayoutContents> read_layout(const std::filesystem::path& layout);

/// The entries of index.json, each with a valid digest.
Result<nlohmann::ordered_json> read_index(const std::filesystem::path& layout);
/// kTooLarge, and nothing is written, if the result would exceed the limits under which it is read.
Result<> write_index(const std::filesystem::path& layout, const nlohmann::ordered_json& entries,
                     const JsonLimits& limits = kIndexLimits);
/// REQUIRES: the entry has a valid digest.
LayoutImage image_of(const nlohmann::ordered_json& entry);

/// kUnsupported if it has SHA-512 references, since a layout names what it has by SHA-256 alone.
Result<Manifest> parse_layout_manifest(const std::string& body);
/// `root`, and every manifest that it lists. `blobs` is a layout's kBlobDirectory.
Result<std::vector<Digest>> manifests_below(const std::filesystem::path& blobs, const Digest& root);

}  // namespace kraken::client
