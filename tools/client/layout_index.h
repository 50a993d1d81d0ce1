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
/// Enough for about 200,000 images.
inline constexpr JsonLimits kIndexLimits{.bytes = 64 << 20};

/// Annotations of the entries of index.json.
inline constexpr const char* kTagKey = "org.opencontainers.image.ref.name";
inline constexpr const char* kNameKey = "io.containerd.image.name";
inline constexpr const char* kShortNameKey = "vnd.kraken.image.repository";

/// Each part may be empty.
struct LayoutName {
  std::string repository{};  // as pods have it, with any host and port
  std::string tag{};
  std::string short_name{};  // the repository at a destination that does not answer for that host

  /// Of REPOSITORY[:TAG][@DIGEST].
  static LayoutName of(std::string text);
};

struct LayoutImage {
  Digest digest;
  LayoutName name{};
};

struct LayoutManifest {
  Digest digest;
  std::string body;
  Manifest parsed;

  /// kUnsupported if it has SHA-512 references, since a layout names what it has by SHA-256 alone.
  static Result<LayoutManifest> of(std::string body);
  nlohmann::ordered_json descriptor() const;
};

/// Images on disk, in any tool's form. Manifests and blobs that they reference may be missing.
struct Layout {
  std::filesystem::path root;
  /// One for each name, in the order in which they were added. Signatures and other attachments are not among them.
  std::vector<LayoutImage> images{};
  std::multimap<Digest, LayoutImage> attachments{};  // by subject
  std::map<Digest, std::string> paths{};             // of the files that are not in kBlobDirectory
  std::map<Digest, std::string> bodies{};            // of the manifests that have no file of their own

  /// Relative to `root`.
  std::string path_of(const Digest& digest) const;
  /// Its digest is that of the bytes that were found. kNotFound: it is missing.
  Result<LayoutManifest> manifest(const Digest& digest) const;
  /// `top`, and every manifest that it lists, also a missing one.
  Result<std::vector<Digest>> manifests_below(const Digest& top) const;
};
/// Takes time in proportion to the layout's size, so a command calls it once.
Result<Layout> read_layout(const std::filesystem::path& root);

/// The entries of index.json, each with a valid digest.
Result<nlohmann::ordered_json> read_index(const std::filesystem::path& layout);
/// kTooLarge, and nothing is written, if the result would exceed the limits under which it is read.
Result<> write_index(const std::filesystem::path& layout, const nlohmann::ordered_json& entries,
                     const JsonLimits& limits = kIndexLimits);
nlohmann::ordered_json index_with(const nlohmann::ordered_json& entries);
/// REQUIRES: the entry has a valid digest.
LayoutImage image_of(const nlohmann::ordered_json& entry);
/// The string at a JSON pointer, or an empty one.
std::string string_at(const nlohmann::ordered_json& entry, const std::string& pointer);

/// Where clients list the referrers of `subject` if a registry lacks that API. cosign's tags add a suffix to it.
std::string referrers_tag(const Digest& subject);

}  // namespace kraken::client
