#include "tools/client/layout.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "src/base/file.h"
#include "src/core/manifest.h"
#include "tools/client/image_choice.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

constexpr const char* kBlobDirectory = "blobs/sha256";

constexpr const char* kTagKey = "org.opencontainers.image.ref.name";
constexpr const char* kNameKey = "io.containerd.image.name";
constexpr std::size_t kAttachmentsMax = 10'000;

/// The entries of index.json, each with a valid digest.
Result<json> entries_of(const fs::path& layout) {
  const fs::path file = layout / "index.json";
  KR_TRY(const std::string text, file::read_all(file, kManifestBytesMax));
  json index = json::parse(text, nullptr, false);
  if (!index.is_object() || !index["manifests"].is_array())
    return fail(Code::kInvalidArgument, "{} is not an image index", file.string());
  for (json& entry : index["manifests"]) {
    if (!entry.is_object() || !entry["digest"].is_string())
      return fail(Code::kInvalidArgument, "{} references an image without a digest", file.string());
    KR_CHECK(Digest::parse(entry["digest"].get<std::string>()));
  }
  return std::move(index["manifests"]);
}

Result<json> entries_if_any(const fs::path& layout) {
  if (std::error_code absent; !fs::exists(layout / "index.json", absent)) return json::array();
  return entries_of(layout);
}

std::string annotation_of(const json& entry, const char* key) {
  const json::json_pointer at = json::json_pointer("/annotations") / key;
  return entry.contains(at) && entry[at].is_string() ? entry[at].get<std::string>() : "";
}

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

/// As cosign names a signature, and clients the list of referrers.
bool is_tag_of(const std::string& tag, const Digest& subject) { return tag.starts_with("sha256-" + subject.hex()); }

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
  KR_TRY(Survey survey, blobs.survey(blobs_of(manifest)));
  KR_CHECK(blobs.download(std::move(survey)));
  const Digest digest = Digest::of(body);
  KR_CHECK(file::replace(blobs.root / digest.hex(), body));
  return Descriptor{.digest = digest, .size = body.size(), .media_type = manifest.media_type};
}

Result<Manifest> read_manifest(const fs::path& blobs, const Digest& digest) {
  KR_TRY(const std::string body, file::read_all(blobs / digest.hex(), kManifestBytesMax));
  return parse_manifest(body);
}

/// `root`, and every manifest that it lists.
Result<std::vector<Digest>> manifests_below(const fs::path& blobs, const Digest& root) {
  std::vector<Digest> all{root};
  for (std::size_t i = 0; i < all.size(); ++i) {
    KR_TRY(const Manifest manifest, read_manifest(blobs, all[i]));
    for (const Descriptor& part : manifest.references)
      if (part.is_child() && std::ranges::count(all, part.digest) == 0) all.push_back(part.digest);
  }
  return all;
}

json entry_for(const Descriptor& manifest, const Repository& repository, const std::string& tag) {
  json entry{{"mediaType", manifest.media_type}, {"digest", manifest.digest.str()}, {"size", manifest.size}};
  if (!tag.empty()) entry["annotations"] = {{kTagKey, tag}, {kNameKey, repository.str() + ":" + tag}};
  return entry;
}

net::Task<> get_page(Registry& registry, std::string path, std::string& body, std::string& link) {
  KR_CO_TRY(auto response, co_await registry.send(registry.request(http::Method::kGet, path), "the referrers"));
  KR_CO_TRY(body, co_await response.read_all(kManifestBytesMax));
  link = response.headers.first("Link");
  co_return Result<>();
}

/// The digests of its referrers, and its tags by cosign's convention.
Result<std::vector<std::string>> attachments_of(Registry& registry, const Digest& subject) {
  std::vector<std::string> found;
  std::vector<std::string> suffixes{".sig", ".att", ".sbom"};
  for (std::string path = "referrers/" + subject.str(); !path.empty() && found.size() <= kAttachmentsMax;) {
    std::string body, link;
    const std::uint64_t no_progress = 0;
    const auto page = registry.run(with_retries(no_progress, [&] { return get_page(registry, path, body, link); }));
    if (!page && page.error().code == Code::kNotFound && found.empty()) {  // it lacks the API
      suffixes.emplace_back();
      break;
    }
    KR_CHECK(page);
    KR_TRY(const Manifest list, Manifest::parse(body, media_type::kOciIndex));
    for (const Descriptor& referrer : list.references) found.push_back(referrer.digest.str());
    path = link.starts_with('<') && !list.references.empty() ? link.substr(1, link.find('>') - 1) : "";
  }
  for (const std::string& suffix : suffixes) {
    const std::string tag = "sha256-" + subject.hex() + suffix;
    auto head = registry.request(http::Method::kHead, "manifests/" + tag);
    head.headers.set("Accept", backend::accepting_manifests().get("Accept").value());
    const auto there = registry.run(registry.call(std::move(head), tag));
    if (there) found.push_back(tag);
    if (!there && there.error().code != Code::kNotFound) return std::unexpected(there.error());
  }
  return found;
}

/// Also what is attached to its platforms, and to its attachments.
Result<> pull_attachments(const Transfer& blobs, const Repository& name, const Digest& image, json& entries) {
  KR_TRY(std::vector<Digest> subjects, manifests_below(blobs.root, image));
  for (std::size_t i = 0; i < subjects.size(); ++i) {
    if (subjects.size() > kAttachmentsMax) return fail(Code::kTooLarge, "it has more than {} of them", kAttachmentsMax);
    blobs.observer.step("the list of signatures");
    KR_TRY(const auto references, attachments_of(blobs.registry, subjects[i]));
    for (const std::string& reference : references) {
      KR_TRY(const Descriptor one, pull_image(blobs, reference, 0));
      const bool is_new = std::ranges::count(subjects, one.digest) == 0;
      if (is_new) subjects.push_back(one.digest);
      if (is_new || !reference.contains(':'))
        entries.push_back(entry_for(one, name, reference.contains(':') ? "" : reference));
    }
  }
  return {};
}

/// A bare tag does not show that the entry is an earlier version of this image.
Result<> refuse_replacing(Registry& registry, const fs::path& layout, const std::string& reference) {
  KR_TRY(const json entries, entries_if_any(layout));
  for (const json& entry : entries) {
    const LayoutImage old = image_of(entry);
    if (!old.repository.empty() || old.tag != reference) continue;
    KR_TRY(const std::string manifest, registry.run(registry.get_manifest(reference)));
    if (Digest::of(manifest) != old.digest)
      return fail(
          Code::kAlreadyExists,
          "nothing was written, because {} has another tool's image with the tag {}; replace it with --overwrite",
          layout.string(), reference);
  }
  return {};
}

}  // namespace

bool is_layout(const fs::path& directory) {
  std::error_code absent;
  return fs::exists(directory / "oci-layout", absent) ||
         (fs::exists(directory / "index.json", absent) && fs::exists(directory / kBlobDirectory, absent));
}

Result<std::vector<LayoutImage>> images_in(const fs::path& layout) {
  KR_TRY(const json entries, entries_of(layout));
  std::vector<LayoutImage> images;
  std::set<Digest> present;
  std::set<Digest> listed;
  for (const json& entry : entries) {
    const LayoutImage& image = images.emplace_back(image_of(entry));
    KR_TRY(const auto manifests, manifests_below(layout / kBlobDirectory, image.digest));
    present.insert(manifests.begin(), manifests.end());
    listed.insert(manifests.begin() + 1, manifests.end());
  }
  std::erase_if(images, [&](const LayoutImage& one) {
    if (!one.tag.empty()) return std::ranges::any_of(present, std::bind_front(is_tag_of, one.tag));
    const auto manifest = read_manifest(layout / kBlobDirectory, one.digest);
    return listed.contains(one.digest) ||
           (manifest && manifest->subject && present.contains(manifest->subject->digest));
  });
  if (images.empty()) return fail(Code::kInvalidArgument, "{} references no image", (layout / "index.json").string());
  return images;
}

Result<> push_layout_image(Transfer transfer, const Digest& image, const std::string& reference) {
  KR_TRY(const json entries, entries_of(transfer.root));
  transfer.root /= kBlobDirectory;
  KR_TRY(std::vector<Digest> subjects, manifests_below(transfer.root, image));
  std::multimap<Digest, LayoutImage> attached;  // by subject
  for (const json& entry : entries) {
    const LayoutImage one = image_of(entry);
    KR_TRY(const Manifest manifest, read_manifest(transfer.root, one.digest));
    const auto named =
        one.tag.starts_with("sha256-") ? Digest::from_hex(one.tag.substr(7, 64)) : fail(Code::kNotFound, "");
    if (named) attached.emplace(*named, one);
    if (!named && manifest.subject) attached.emplace(manifest.subject->digest, LayoutImage{one.digest, "", ""});
  }
  // The tag comes last, so that no admission controller finds the image without its signature.
  if (!attached.empty()) KR_CHECK(push_image(transfer, image, image.str(), 0));
  for (std::size_t i = 0; i < subjects.size(); ++i) {
    for (auto next = attached.extract(subjects[i]); next; next = attached.extract(subjects[i])) {
      const LayoutImage& one = next.mapped();
      KR_CHECK(push_image(transfer, one.digest, one.tag.empty() ? one.digest.str() : one.tag, 0));
      subjects.push_back(one.digest);
    }
  }
  return push_image(transfer, image, reference, 0);
}

Result<Digest> push_layout(Transfer transfer, const std::string& reference, const std::string& selected) {
  KR_TRY(const auto images, images_in(transfer.root));
  std::vector<ImageCandidate> candidates;
  for (const LayoutImage& one : images) candidates.push_back({one.digest.str(), one.repository, one.tag});
  const ImageCandidate destination{reference, transfer.registry.repository().str(), reference};
  KR_TRY(const std::size_t chosen, choose_image(candidates, destination, selected));
  KR_CHECK(push_layout_image(transfer, images[chosen].digest, reference));
  return images[chosen].digest;
}

Result<Pulled> pull_layout(Transfer transfer, const Repository& name, const std::string& reference,
                           LayoutPull options) {
  const fs::path layout = std::exchange(transfer.root, transfer.root / kBlobDirectory);
  if (!options.overwrites) KR_CHECK(refuse_replacing(transfer.registry, layout, reference));
  KR_TRY(const Descriptor top, pull_image(transfer, reference, 0));
  json added = json::array({entry_for(top, name, reference.contains(':') ? "" : reference)});
  if (reference.contains(':')) added[0]["annotations"][kNameKey] = name.str() + "@" + reference;
  const auto attached = options.with_attachments ? pull_attachments(transfer, name, top.digest, added) : Result<>();

  KR_TRY(const UniqueFd lock, transfer.lock());
  KR_TRY(json before, entries_if_any(layout));
  json entries = json::array();
  for (json& entry : before) {
    const LayoutImage old = image_of(entry);
    const auto replaces = [&](const json& other) {
      const LayoutImage one = image_of(other);
      return one.tag == old.tag && (old.repository.empty() || one.repository == old.repository) &&
             (!one.tag.empty() || one.digest == old.digest);
    };
    // Other tools select an image by this annotation alone.
    if (!old.tag.empty() && old.tag == reference) entry["annotations"][kTagKey] = old.repository + ":" + old.tag;
    if (std::ranges::none_of(added, replaces)) entries.push_back(entry);
  }
  entries.insert(entries.end(), added.begin(), added.end());
  const json index{{"schemaVersion", 2}, {"mediaType", media_type::kOciIndex}, {"manifests", entries}};
  KR_CHECK(file::replace(layout / "index.json", index.dump(2) + "\n"));
  KR_CHECK(file::replace(layout / "oci-layout", "{\"imageLayoutVersion\": \"1.0.0\"}\n"));
  return Pulled{top.digest, attached ? std::nullopt : std::optional(attached.error())};
}

}  // namespace kraken::client
