#include "tools/client/layout_pull.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "src/base/file.h"
#include "storage/backend/listing_bounds.h"

namespace kraken::client {
namespace {

namespace fs = std::filesystem;
using json = nlohmann::ordered_json;

constexpr std::size_t kAttachmentsMax = 10'000;
constexpr std::size_t kSubjectsAtOnce = 16;
constexpr backend::ListingBounds::Limits kAttachmentLimits{
    .items = kAttachmentsMax, .bytes = 256 << 20, .idle_pages = 100};

Result<json> entries_if_any(const fs::path& layout) {
  if (std::error_code absent; !fs::exists(layout / "index.json", absent)) return json::array();
  return read_index(layout);
}

/// Reads an image's manifests, each level of its indexes at once.
class ManifestWalk {
 public:
  explicit ManifestWalk(Registry& registry) : registry_(registry) {}

  /// The deepest level comes first, and the image's own manifest last.
  Result<std::vector<LayoutManifest>> run(const std::string& reference) {
    std::vector<LayoutManifest> all;
    std::set<Digest> seen;
    std::vector<std::string> level{reference};
    for (int depth = 0; !level.empty(); ++depth) {
      if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
      std::vector<std::string> bodies(level.size());
      KR_CHECK(for_each_request(registry_, level.size(), [&](std::size_t i) { return read(level[i], bodies[i]); }));
      level.clear();
      auto place = all.begin();
      for (std::string& body : bodies) {
        KR_TRY(LayoutManifest manifest, LayoutManifest::of(std::move(body)));
        for (const Descriptor& part : manifest.parsed.references)
          if (part.is_child() && seen.insert(part.digest).second) level.push_back(part.digest.str());
        place = all.insert(place, std::move(manifest)) + 1;
      }
    }
    return all;
  }

 private:
  static constexpr std::size_t kBytesMax = 256 << 20;

  net::Task<> read(std::string reference, std::string& body) {
    KR_CO_TRY(body, co_await registry_.get_manifest(std::move(reference)));
    bytes_ += body.size();
    if (bytes_ > kBytesMax) co_return fail(Code::kTooLarge, "the image's manifests exceed {} MiB", kBytesMax >> 20);
    co_return Result<>();
  }

  Registry& registry_;
  std::size_t bytes_ = 0;
};

/// Appends the digests of the manifests that it has written to `pulled`, unless they are there.
Result<LayoutManifest> pull_image(const Transfer& blobs, const std::string& reference, std::vector<Digest>& pulled) {
  blobs.observer.step("the manifest");
  KR_TRY(auto manifests, ManifestWalk(blobs.registry).run(reference));
  std::vector<artifact::File> files;
  for (const LayoutManifest& manifest : manifests)
    for (const Descriptor& part : manifest.parsed.references)
      if (!part.is_child()) files.push_back({part.digest.hex(), part.digest, part.size});
  KR_TRY(const UniqueFd lock, blobs.lock());
  KR_TRY(Survey survey, blobs.survey(std::move(files)));
  KR_CHECK(blobs.download(std::move(survey)));
  for (const LayoutManifest& manifest : manifests) {
    KR_CHECK(file::replace(blobs.root / manifest.digest.hex(), manifest.body));
    if (!std::ranges::contains(pulled, manifest.digest)) pulled.push_back(manifest.digest);
  }
  return std::move(manifests.back());
}

json entry_for(const LayoutManifest& manifest, const LayoutName& name) {
  json entry = manifest.descriptor();
  if (name.repository.empty()) return entry;
  json& annotations = entry["annotations"];
  annotations[kNameKey] = name.repository + (name.tag.empty() ? "@" + manifest.digest.str() : ":" + name.tag);
  annotations[kShortNameKey] = name.short_name;
  if (!name.tag.empty()) annotations[kTagKey] = name.tag;
  return entry;
}

net::Task<> get_page(Registry& registry, std::string path, std::string& body, std::string& link) {
  KR_CO_TRY(auto response, co_await registry.send(registry.request(http::Method::kGet, path), "the referrers"));
  KR_CO_TRY(body, co_await response.read_all(kManifestBytesMax));
  link = response.headers.first("Link");
  co_return Result<>();
}

/// Appends their digests to `found`.
net::Task<> list_referrers(Registry& registry, Digest subject, std::vector<std::string>& found) {
  backend::ListingBounds bounds(kAttachmentLimits);
  for (std::string path = "referrers/" + subject.str(); !path.empty();) {
    std::string body, link;
    const std::uint64_t no_progress = 0;
    KR_CO_CHECK(co_await with_retries(no_progress, [&] { return get_page(registry, path, body, link); }));
    const auto list = Manifest::parse(body, media_type::kOciIndex);
    if (!list) co_return fail(Code::kProtocol, "the referrers: {}", list.error().detail);
    for (const Descriptor& referrer : list->references) found.push_back(referrer.digest.str());
    KR_CO_CHECK(bounds.add_page(list->references.size(), body.size(), "of referrers"));
    path = link.starts_with('<') ? link.substr(1, link.find('>') - 1) : "";
  }
  co_return Result<>();
}

/// Looks for the tag with this suffix by cosign's convention, or without a suffix for the referrers. It sets `doubt` if
/// there may be more than it has appended to `found`.
net::Task<> look_for(Registry& registry, Digest subject, std::string suffix, std::vector<std::string>& found,
                     std::optional<Error>& doubt) {
  if (suffix.empty()) {
    const auto listed = co_await list_referrers(registry, subject, found);
    if (listed) co_return listed;
    const Code code = listed.error().code;
    const bool lacks_api = code == Code::kNotFound || code == Code::kInvalidArgument || code == Code::kUnsupported;
    if (!lacks_api || !found.empty()) doubt = listed.error();
  }
  const std::string tag = referrers_tag(subject) + suffix;
  auto head = registry.request(http::Method::kHead, "manifests/" + tag);
  head.headers.set("Accept", backend::accepting_manifests().get("Accept").value());
  const auto there = co_await registry.call(std::move(head), tag);
  if (there) found.push_back(tag);
  if (!there && there.error().code != Code::kNotFound) doubt = there.error();
  co_return Result<>();
}

/// Digests and tags. It sets `doubt` if there may be more.
std::vector<std::string> find_attachments(Registry& registry, std::span<const Digest> subjects,
                                          std::optional<Error>& doubt) {
  constexpr std::array kSuffixes{"", ".sig", ".att", ".sbom"};
  std::vector<std::vector<std::string>> found(subjects.size() * kSuffixes.size());
  const auto asked = for_each_request(registry, found.size(), [&](std::size_t i) {
    return look_for(registry, subjects[i / kSuffixes.size()], kSuffixes.at(i % kSuffixes.size()), found[i], doubt);
  });
  if (!asked) doubt = asked.error();
  std::vector<std::string> all;
  for (const auto& some : found) all.append_range(some);
  return all;
}

/// Of `subjects`, and then of their attachments. Returns why some may be missing.
std::optional<Error> pull_attachments(const Transfer& blobs, const LayoutName& name, std::vector<Digest> subjects,
                                      json& entries) {
  std::optional<Error> doubt;
  for (std::size_t next = 0; next < subjects.size() && !(doubt && doubt->retryable());) {
    if (subjects.size() > kAttachmentsMax)
      return Error{Code::kTooLarge, fmt::format("it has more than {} of them", kAttachmentsMax)};
    blobs.observer.step("the list of signatures");
    const std::size_t count = std::min(subjects.size() - next, kSubjectsAtOnce);
    const auto references = find_attachments(blobs.registry, std::span(subjects).subspan(next, count), doubt);
    next += count;
    for (const std::string& reference : references) {
      const std::size_t known = subjects.size();
      const auto one = pull_image(blobs, reference, subjects);
      if (!one) return one.error();
      if (!reference.contains(':')) {
        entries.push_back(entry_for(*one, {name.repository, reference, name.short_name}));
      } else if (subjects.size() > known) {
        entries.push_back(entry_for(*one, {}));
      }
    }
  }
  return doubt;
}

/// A bare tag does not show that the entry is an earlier version of this image.
Result<> refuse_replacing(Registry& registry, const fs::path& layout, const std::string& reference,
                          const std::string& tag) {
  KR_TRY(const json entries, entries_if_any(layout));
  for (const json& entry : entries) {
    const LayoutImage old = image_of(entry);
    if (!old.name.repository.empty() || old.name.tag != tag) continue;
    KR_TRY(const std::string manifest, registry.run(registry.get_manifest(reference)));
    if (Digest::of(manifest) != old.digest)
      return fail(
          Code::kAlreadyExists,
          "nothing was written, because {} has another tool's image with the tag {}; replace it with --overwrite",
          layout.string(), tag);
  }
  return {};
}

bool replaces(const LayoutImage& newer, const LayoutImage& old) {
  if (newer.name.tag != old.name.tag || (old.name.tag.empty() && newer.digest != old.digest)) return false;
  const std::string& repository = old.name.repository;
  return repository.empty() || repository == newer.name.repository || repository == newer.name.short_name;
}

/// The first of `added` is the image, whose name is `name`.
Result<> add_entries(const fs::path& layout, const LayoutName& name, const json& added) {
  KR_TRY(json before, entries_if_any(layout));
  std::vector<LayoutImage> newer;
  for (const json& entry : added) newer.push_back(image_of(entry));
  json entries = json::array();
  for (json& entry : before) {
    const LayoutImage old = image_of(entry);
    if (std::ranges::any_of(newer, [&](const LayoutImage& one) { return replaces(one, old); })) continue;
    // Other tools select an image by this annotation alone.
    if (!name.tag.empty() && old.name.tag == name.tag)
      entry["annotations"][kTagKey] =
          (old.name.short_name == name.short_name ? old.name.repository : old.name.short_name) + ":" + name.tag;
    entries.push_back(std::move(entry));
  }
  entries.insert(entries.end(), added.begin(), added.end());
  KR_CHECK(write_index(layout, entries));
  return file::replace(layout / "oci-layout", "{\"imageLayoutVersion\": \"1.0.0\"}\n");
}

}  // namespace

Result<Pulled> pull_layout(Transfer transfer, const std::string& reference, const LayoutName& name,
                           LayoutPull options) {
  const fs::path layout = std::exchange(transfer.root, transfer.root / kBlobDirectory);
  if (!options.overwrites && !name.tag.empty())
    KR_CHECK(refuse_replacing(transfer.registry, layout, reference, name.tag));
  std::vector<Digest> manifests;
  KR_TRY(const LayoutManifest top, pull_image(transfer, reference, manifests));
  json added = json::array({entry_for(top, name)});
  Pulled pulled{top.digest};
  if (options.with_attachments) pulled.attachments = pull_attachments(transfer, name, std::move(manifests), added);
  KR_TRY(const UniqueFd lock, transfer.lock());
  KR_CHECK(add_entries(layout, name, added));
  return pulled;
}

}  // namespace kraken::client
