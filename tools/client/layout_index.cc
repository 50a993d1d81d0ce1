#include "tools/client/layout_index.h"

#include <algorithm>
#include <optional>
#include <set>

#include "src/base/file.h"
#include "src/base/json.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

std::string annotation_of(const json& entry, const std::string& key) { return string_at(entry, "/annotations/" + key); }

std::optional<Digest> as_digest(std::string_view text) {
  const auto digest = Digest::parse(text);
  return digest ? std::optional(*digest) : std::nullopt;
}

/// The reverse of referrers_tag, with any suffix.
std::optional<Digest> subject_of_tag(const std::string& tag) {
  return tag.starts_with("sha256-") ? as_digest("sha256:" + tag.substr(7, 64)) : std::nullopt;
}

/// What `cosign save` says that the entry is: image, imageIndex, sigs, atts or sboms. Empty for other tools' entries.
std::string cosign_kind(const json& entry) {
  constexpr std::string_view kPrefix = "dev.cosignproject.cosign/";
  const std::string kind = annotation_of(entry, "kind");
  return kind.starts_with(kPrefix) ? kind.substr(kPrefix.size()) : "";
}

bool is_cosign_image(const json& entry) { return cosign_kind(entry).starts_with("image"); }

/// Gives cosign's attachments their tags. Each belongs to the last image before it, or else to the first one.
Result<> tag_cosign_entries(json& entries) {
  const auto first = std::find_if(entries.begin(), entries.end(), is_cosign_image);
  const json* image = first == entries.end() ? nullptr : &*first;
  for (json& entry : entries) {
    const std::string kind = cosign_kind(entry);
    if (is_cosign_image(entry)) image = &entry;
    if (kind != "sigs" && kind != "atts" && kind != "sboms") continue;
    if (image == nullptr)
      return fail(Code::kInvalidArgument, "the layout has cosign's signatures, but not their image; save it again");
    entry["annotations"][kTagKey] = referrers_tag(image_of(*image).digest) + "." + kind.substr(0, kind.size() - 1);
  }
  return {};
}

/// `cosign save` leaves an image's referrers among the blobs, without an entry.
Result<> attach_unlisted(Layout& layout) try {
  for (const fs::directory_entry& blob : fs::directory_iterator(layout.root / kBlobDirectory)) {
    const auto digest = Digest::from_hex(blob.path().filename().string());
    if (!digest || blob.file_size() > kManifestBytesMax) continue;
    KR_TRY(const std::string body, file::read_all(blob.path(), kManifestBytesMax));
    if (const auto manifest = Manifest::parse(body, ""); manifest && manifest->subject)
      layout.attachments.emplace(manifest->subject->digest, LayoutImage{*digest});
  }
  return {};
} catch (const fs::filesystem_error& error) {
  return fail_errno(error.code().value(), "read " + error.path1().string());
}

/// Tells the images from the entries that are only their platforms or attachments.
class EntrySorter {
 public:
  explicit EntrySorter(Layout& layout) : layout_(layout) {}

  Result<> add(const json& entry) {
    const LayoutImage& one = layout_.images.emplace_back(image_of(entry));
    if (!is_unnamed(one)) reached_.insert(one.digest);
    if (subjects_.try_emplace(one.digest).second) KR_CHECK(read(one.digest));
    std::optional<Digest>& subject = subjects_.at(one.digest);
    if (!subject) subject = as_digest(annotation_of(entry, "io.containerd.manifest.subject"));
    if (const auto named = subject_of_tag(one.name.tag)) {
      layout_.attachments.emplace(*named, one);
    } else if (subject) {
      layout_.attachments.emplace(*subject, LayoutImage{one.digest});
    }
    return {};
  }

  Result<> finish() {
    std::erase_if(layout_.images, [this](const LayoutImage& one) { return is_part(one); });
    // A missing manifest without a name may have been another image's signature.
    for (const LayoutImage& one : layout_.images)
      if (is_unnamed(one)) KR_CHECK(layout_.manifest(one.digest));
    return {};
  }

 private:
  static bool is_unnamed(const LayoutImage& one) { return one.name.repository.empty() && one.name.tag.empty(); }

  Result<> read(const Digest& digest) {
    KR_TRY(const auto manifests, layout_.manifests_below(digest));
    reached_.insert(manifests.begin() + 1, manifests.end());
    if (const auto manifest = layout_.manifest(digest); manifest && manifest->parsed.subject)
      subjects_.at(digest) = manifest->parsed.subject->digest;
    return {};
  }

  bool is_part(const LayoutImage& one) const {
    if (is_unnamed(one) && reached_.contains(one.digest)) return true;
    const std::optional<Digest> subject = is_unnamed(one) ? subjects_.at(one.digest) : subject_of_tag(one.name.tag);
    return subject && (subjects_.contains(*subject) || reached_.contains(*subject));
  }

  Layout& layout_;
  std::map<Digest, std::optional<Digest>> subjects_;  // of all entries
  std::set<Digest> reached_;                          // by a name or an index
};

}  // namespace

LayoutName LayoutName::of(std::string text) {
  text.resize(std::min(text.find('@'), text.size()));
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos || text.find('/', colon) != std::string::npos) return {text, "", text};
  return {text.substr(0, colon), text.substr(colon + 1), text.substr(0, colon)};
}

Result<LayoutManifest> LayoutManifest::of(std::string body) {
  KR_TRY(Manifest manifest, Manifest::parse(body, ""));
  for (const Descriptor& part : manifest.references) {
    if (part.sha512)
      return fail(Code::kUnsupported,
                  "the image references {} by SHA-512, which this command does not support; use oras or regctl",
                  *part.sha512);
  }
  const Digest hash = Digest::of(body);
  return LayoutManifest{hash, std::move(body), std::move(manifest)};
}

json LayoutManifest::descriptor() const {
  return {{"mediaType", parsed.media_type}, {"digest", digest.str()}, {"size", body.size()}};
}

std::string Layout::path_of(const Digest& digest) const {
  const auto found = paths.find(digest);
  return found != paths.end() ? found->second : fmt::format("{}/{}", kBlobDirectory, digest.hex());
}

Result<LayoutManifest> Layout::manifest(const Digest& digest) const {
  if (const auto found = bodies.find(digest); found != bodies.end()) return LayoutManifest::of(found->second);
  KR_TRY(std::string body, file::read_all(root / path_of(digest), kManifestBytesMax));
  auto read = LayoutManifest::of(std::move(body));
  if (!read) return std::unexpected(read.error().within(path_of(digest)));
  return read;
}

Result<std::vector<Digest>> Layout::manifests_below(const Digest& top) const {
  std::vector<Digest> all{top};
  std::set<Digest> seen{top};
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto read = manifest(all[i]);
    if (!read && read.error().code == Code::kNotFound) continue;
    KR_CHECK(read);
    for (const Descriptor& part : read->parsed.references)
      if (part.is_child() && seen.insert(part.digest).second) all.push_back(part.digest);
  }
  return all;
}

Result<Layout> read_layout(const fs::path& root) {
  KR_TRY(json entries, read_index(root));
  KR_CHECK(tag_cosign_entries(entries));
  Layout layout{root};
  EntrySorter sorter(layout);
  for (const json& entry : entries) KR_CHECK(sorter.add(entry));
  KR_CHECK(sorter.finish());
  if (std::any_of(entries.begin(), entries.end(), is_cosign_image)) KR_CHECK(attach_unlisted(layout));
  return layout;
}

Result<json> read_index(const fs::path& layout) {
  const std::string path = (layout / "index.json").string();
  KR_TRY(const std::string text, file::read_all(path, kIndexLimits.bytes));
  KR_TRY(json index, parse_json_object<json>(text, path, kIndexLimits));
  // Go writes an empty list this way.
  if (index.contains("manifests") && index["manifests"].is_null()) return json::array();
  if (!index["manifests"].is_array()) return fail(Code::kInvalidArgument, "{} is not an image index", path);
  for (json& entry : index["manifests"]) {
    if (!entry.is_object() || !entry["digest"].is_string())
      return fail(Code::kInvalidArgument, "{} references an image without a digest", path);
    KR_CHECK(Digest::parse(entry["digest"].get<std::string>()));
  }
  return std::move(index["manifests"]);
}

Result<> write_index(const fs::path& layout, const json& entries, const JsonLimits& limits) {
  const std::string text = index_with(entries).dump(2) + "\n";
  if (const auto readable = scan_json(text, limits); !readable)
    return fail(Code::kTooLarge, "the image was not added, because {} is full: {}; pull into another directory",
                (layout / "index.json").string(), readable.error().detail);
  return file::replace(layout / "index.json", text);
}

json index_with(const json& entries) {
  return {{"schemaVersion", 2}, {"mediaType", media_type::kOciIndex}, {"manifests", entries}};
}

LayoutImage image_of(const json& entry) {
  // Some tools write a whole name in place of the tag, and containerd also names an image by its ID.
  const std::string tag = annotation_of(entry, kTagKey);
  const bool is_whole = tag.find_first_of(":/@") != std::string::npos;
  std::string whole = annotation_of(entry, kNameKey);
  if (whole.empty() && is_whole) whole = tag;
  LayoutName name = as_digest(whole) ? LayoutName() : LayoutName::of(whole);
  if (!is_whole && !tag.empty()) name.tag = tag;
  if (const std::string own = annotation_of(entry, kShortNameKey); !own.empty()) name.short_name = own;
  return {Digest::parse(string_at(entry, "/digest")).value(), std::move(name)};
}

std::string string_at(const json& entry, const std::string& pointer) {
  const json::json_pointer at(pointer);
  return entry.contains(at) && entry[at].is_string() ? entry[at].get<std::string>() : "";
}

std::string referrers_tag(const Digest& subject) { return "sha256-" + subject.hex(); }

}  // namespace kraken::client
