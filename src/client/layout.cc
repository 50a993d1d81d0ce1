#include "src/client/layout.h"

#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "src/core/manifest.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

constexpr const char* kBlobDirectory = "blobs/sha256";

/// The one image of a layout.
Result<Digest> top_of(const fs::path& layout) {
  const fs::path file = layout / "index.json";
  KR_TRY(const std::string text, file::read_all(file, kManifestBytesMax));
  const json index = json::parse(text, nullptr, false);
  if (!index.is_object() || !index.contains("manifests") || !index["manifests"].is_array() ||
      index["manifests"].size() != 1) {
    return fail(Code::kInvalidArgument, "{} must reference exactly one image; split it with skopeo copy",
                file.string());
  }
  const json& only = index["manifests"][0];
  if (!only.is_object() || !only.contains("digest") || !only["digest"].is_string()) {
    return fail(Code::kInvalidArgument, "{} references an image without a digest", file.string());
  }
  return Digest::parse(only["digest"].get<std::string>());
}

/// A layout names what it has by SHA-256 alone.
Result<Manifest> parse_manifest(const std::string& body) {
  KR_TRY(Manifest manifest, Manifest::parse(body, ""));
  for (const Descriptor& part : manifest.references) {
    if (part.sha512)
      return fail(Code::kUnsupported,
                  "the image references {} by SHA-512, which this command does not support; use oras or regctl",
                  part.sha512->str());
  }
  return manifest;
}

std::vector<artifact::File> blobs_of(const Manifest& manifest) {
  std::vector<artifact::File> files;
  for (const Descriptor& part : manifest.references)
    if (!part.is_child()) files.push_back({part.digest.hex(), part.digest, part.size});
  return files;
}

Result<> push_image(const Transfer& blobs, const Digest& digest, const std::string& reference, int depth) {
  if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
  KR_TRY(const std::string body, file::read_all(blobs.root / digest.hex(), kManifestBytesMax));
  KR_TRY(const Manifest manifest, parse_manifest(body));
  for (const Descriptor& part : manifest.references)
    if (part.is_child()) KR_CHECK(push_image(blobs, part.digest, part.digest.str(), depth + 1));
  KR_CHECK(blobs.upload(blobs_of(manifest)));
  blobs.observer.step("the manifest to be committed");
  return blobs.registry.run(blobs.registry.put_manifest(reference, manifest.media_type, body));
}

Result<Descriptor> pull_image(const Transfer& blobs, const std::string& reference, int depth) {
  if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
  blobs.observer.step("the manifest");
  KR_TRY(const std::string body, blobs.registry.run(blobs.registry.get_manifest(reference)));
  KR_TRY(const Manifest manifest, parse_manifest(body));
  for (const Descriptor& part : manifest.references)
    if (part.is_child()) KR_CHECK(pull_image(blobs, part.digest.str(), depth + 1));
  KR_TRY(const UniqueFd lock, blobs.lock());
  KR_CHECK(blobs.download(blobs_of(manifest)));
  const Digest digest = Digest::of(body);
  KR_CHECK(file::replace(blobs.root / digest.hex(), body));
  return Descriptor{.digest = digest, .size = body.size(), .media_type = manifest.media_type};
}

}  // namespace

bool is_layout(const fs::path& directory) {
  std::error_code absent;
  return fs::exists(directory / "oci-layout", absent) ||
         (fs::exists(directory / "index.json", absent) && fs::exists(directory / kBlobDirectory, absent));
}

Result<Digest> push_layout(Transfer transfer, const std::string& reference) {
  KR_TRY(const Digest top, top_of(transfer.root));
  transfer.root /= kBlobDirectory;
  KR_CHECK(push_image(transfer, top, reference, 0));
  return top;
}

Result<Digest> pull_layout(Transfer transfer, const std::string& reference) {
  const fs::path layout = std::exchange(transfer.root, transfer.root / kBlobDirectory);
  KR_TRY(const Descriptor top, pull_image(transfer, reference, 0));
  json image{{"mediaType", top.media_type}, {"digest", top.digest.str()}, {"size", top.size}};
  if (!reference.starts_with("sha256:")) image["annotations"]["org.opencontainers.image.ref.name"] = reference;
  const json index{{"schemaVersion", 2}, {"mediaType", media_type::kOciIndex}, {"manifests", json::array({image})}};
  KR_CHECK(file::replace(layout / "index.json", index.dump(2) + "\n"));
  KR_CHECK(file::replace(layout / "oci-layout", "{\"imageLayoutVersion\": \"1.0.0\"}\n"));
  return top.digest;
}

}  // namespace kraken::client
