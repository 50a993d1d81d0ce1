#include "tools/client/layout.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "src/base/file.h"
#include "src/core/manifest.h"
#include "storage/backend/listing_bounds.h"
#include "tools/client/image_choice.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

constexpr std::size_t kAttachmentsMax = 10'000;
constexpr backend::ListingBounds::Limits kAttachmentLimits{
    .items = kAttachmentsMax, .bytes = 256 << 20, .idle_pages = 100};

Result<json> entries_if_any(const fs::path& layout) {
  if (std::error_code absent; !fs::exists(layout / "index.json", absent)) return json::array();
  return read_index(layout);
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
  KR_TRY(const Manifest manifest, parse_layout_manifest(body));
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
  KR_TRY(const Manifest manifest, parse_layout_manifest(body));
  for (const Descriptor& part : manifest.references)
    if (part.is_child()) KR_CHECK(pull_image(blobs, part.digest.str(), depth + 1));
  KR_TRY(const UniqueFd lock, blobs.lock());
  KR_TRY(Survey survey, blobs.survey(blobs_of(manifest)));
  KR_CHECK(blobs.download(std::move(survey)));
  const Digest digest = Digest::of(body);
  KR_CHECK(file::replace(blobs.root / digest.hex(), body));
  return Descriptor{.digest = digest, .size = body.size(), .media_type = manifest.media_type};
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
  backend::ListingBounds bounds(kAttachmentLimits);
  for (std::string path = "referrers/" + subject.str(); !path.empty();) {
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
    KR_CHECK(bounds.add_page(list.references.size(), body.size(), "of referrers"));
    path = link.starts_with('<') ? link.substr(1, link.find('>') - 1) : "";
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

Result<> push_layout_image(Transfer transfer, const LayoutContents& layout, const Digest& image,
                           const std::string& reference) {
  transfer.root /= kBlobDirectory;
  KR_TRY(std::vector<Digest> subjects, manifests_below(transfer.root, image));
  std::set<Digest> seen(subjects.begin(), subjects.end());
  // The tag comes last, so that no admission controller finds the image without its signature.
  if (!layout.attachments.empty()) KR_CHECK(push_image(transfer, image, image.str(), 0));
  for (std::size_t i = 0; i < subjects.size(); ++i) {
    for (auto [next, end] = layout.attachments.equal_range(subjects[i]); next != end; ++next) {
      const LayoutImage& one = next->second;
      KR_CHECK(push_image(transfer, one.digest, one.tag.empty() ? one.digest.str() : one.tag, 0));
      if (seen.insert(one.digest).second) subjects.push_back(one.digest);
    }
  }
  return push_image(transfer, image, reference, 0);
}

Result<Digest> push_layout(Transfer transfer, const std::string& reference, const std::string& selected) {
  KR_TRY(const LayoutContents layout, read_layout(transfer.root));
  std::vector<ImageCandidate> candidates;
  for (const LayoutImage& one : layout.images) candidates.push_back({one.digest.str(), one.repository, one.tag});
  const ImageCandidate destination{reference, transfer.registry.repository().str(), reference};
  KR_TRY(const std::size_t chosen, choose_image(candidates, destination, selected));
  KR_CHECK(push_layout_image(transfer, layout, layout.images[chosen].digest, reference));
  return layout.images[chosen].digest;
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
  std::vector<LayoutImage> newer;
  for (const json& entry : added) newer.push_back(image_of(entry));
  json entries = json::array();
  for (json& entry : before) {
    const LayoutImage old = image_of(entry);
    const auto replaces = [&](const LayoutImage& one) {
      return one.tag == old.tag && (old.repository.empty() || one.repository == old.repository) &&
             (!one.tag.empty() || one.digest == old.digest);
    };
    // Other tools select an image by this annotation alone.
    if (!old.tag.empty() && old.tag == reference) entry["annotations"][kTagKey] = old.repository + ":" + old.tag;
    if (std::ranges::none_of(newer, replaces)) entries.push_back(std::move(entry));
  }
  entries.insert(entries.end(), added.begin(), added.end());
  KR_CHECK(write_index(layout, entries));
  KR_CHECK(file::replace(layout / "oci-layout", "{\"imageLayoutVersion\": \"1.0.0\"}\n"));
  return Pulled{top.digest, attached ? std::nullopt : std::optional(attached.error())};
}

}  // namespace kraken::client
