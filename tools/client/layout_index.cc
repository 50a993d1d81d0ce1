#include "tools/client/layout_index.h"

#include <optional>
#include <set>

#include "src/base/file.h"
#include "src/base/json.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

std::string annotation_of(const json& entry, const char* key) {
  const json::json_pointer at = json::json_pointer("/annotations") / key;
  return entry.contains(at) && entry[at].is_string() ? entry[at].get<std::string>() : "";
}

Result<Manifest> read_manifest(const fs::path& blobs, const Digest& digest) {
  KR_TRY(const std::string body, file::read_all(blobs / digest.hex(), kManifestBytesMax));
  return parse_layout_manifest(body);
}

/// As cosign names a signature, and clients the list of referrers.
std::optional<Digest> subject_of_tag(const std::string& tag) {
  if (!tag.starts_with("sha256-")) return std::nullopt;
  const auto subject = Digest::from_hex(tag.substr(7, 64));
  return subject ? std::optional(*subject) : std::nullopt;
}

}  // namespace

/// Other tools write a whole name, with or without a host, in place of the tag.
LayoutImage image_of(const json& entry) {
  LayoutImage image{Digest::parse(entry["digest"].get<std::string>()).value(), "", annotation_of(entry, kTagKey)};
  std::string name = image.tag.contains(':') ? image.tag : annotation_of(entry, kNameKey);
  name = name.substr(0, name.find('@'));
  if (const std::size_t colon = name.rfind(':');
      colon != std::string::npos && name.find('/', colon) == std::string::npos) {
    image.tag = name.substr(colon + 1);
    name.resize(colon);
  }
  if (name.find(':') < name.find('/')) name.erase(0, name.find('/') + 1);
  image.repository = name;
  if (!TagName::parse(image.tag)) image.tag.clear();
  return image;
}

Result<Manifest> parse_layout_manifest(const std::string& body) {
  KR_TRY(Manifest manifest, Manifest::parse(body, ""));
  for (const Descriptor& part : manifest.references) {
    if (part.sha512)
      return fail(Code::kUnsupported,
                  "the image references {} by SHA-512, which this command does not support; use oras or regctl",
                  part.sha512->str());
  }
  return manifest;
}

Result<std::vector<Digest>> manifests_below(const fs::path& blobs, const Digest& root) {
  std::vector<Digest> all{root};
  std::set<Digest> seen{root};
  for (std::size_t i = 0; i < all.size(); ++i) {
    KR_TRY(const Manifest manifest, read_manifest(blobs, all[i]));
    for (const Descriptor& part : manifest.references)
      if (part.is_child() && seen.insert(part.digest).second) all.push_back(part.digest);
  }
  return all;
}

Result<json> read_index(const fs::path& layout) {
  const std::string path = (layout / "index.json").string();
  KR_TRY(const std::string text, file::read_all(path, kIndexLimits.bytes));
  KR_TRY(json index, parse_json_object<json>(text, path, kIndexLimits));
  if (!index["manifests"].is_array()) return fail(Code::kInvalidArgument, "{} is not an image index", path);
  for (json& entry : index["manifests"]) {
    if (!entry.is_object() || !entry["digest"].is_string())
      return fail(Code::kInvalidArgument, "{} references an image without a digest", path);
    KR_CHECK(Digest::parse(entry["digest"].get<std::string>()));
  }
  return std::move(index["manifests"]);
}

Result<> write_index(const fs::path& layout, const json& entries, const JsonLimits& limits) {
  const json index{{"schemaVersion", 2}, {"mediaType", media_type::kOciIndex}, {"manifests", entries}};
  const std::string text = index.dump(2) + "\n";
  if (const auto readable = scan_json(text, limits); !readable)
    return fail(Code::kTooLarge, "the image was not added, because {} is full: {}; pull into another directory",
                (layout / "index.json").string(), readable.error().detail);
  return file::replace(layout / "index.json", text);
}

Result<LayoutContents> read_layout(const fs::path& layout) {
  KR_TRY(const json entries, read_index(layout));
  const fs::path blobs = layout / kBlobDirectory;
  LayoutContents contents;
  std::map<Digest, std::optional<Digest>> subjects;  // of the entries
  std::set<Digest> listed;                           // by an index
  for (const json& entry : entries) {
    const LayoutImage& one = contents.images.emplace_back(image_of(entry));
    const auto [known, is_new] = subjects.try_emplace(one.digest);
    if (is_new) {
      KR_TRY(const Manifest manifest, read_manifest(blobs, one.digest));
      if (manifest.subject) known->second = manifest.subject->digest;
      KR_TRY(const auto manifests, manifests_below(blobs, one.digest));
      listed.insert(manifests.begin() + 1, manifests.end());
    }
    if (const auto named = subject_of_tag(one.tag)) {
      contents.attachments.emplace(*named, one);
    } else if (known->second) {
      contents.attachments.emplace(*known->second, LayoutImage{one.digest, "", ""});
    }
  }
  std::erase_if(contents.images, [&](const LayoutImage& one) {
    if (one.tag.empty() && listed.contains(one.digest)) return true;
    const std::optional<Digest> subject = one.tag.empty() ? subjects.at(one.digest) : subject_of_tag(one.tag);
    return subject && (subjects.contains(*subject) || listed.contains(*subject));
  });
  if (contents.images.empty())
    return fail(Code::kInvalidArgument, "{} references no image", (layout / "index.json").string());
  return contents;
}

}  // namespace kraken::client
