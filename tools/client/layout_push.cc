#include "tools/client/layout_push.h"

#include <algorithm>
#include <set>
#include <span>

#include "src/base/json.h"
#include "tools/client/attachment_lists.h"

namespace kraken::client {
namespace {

using json = nlohmann::ordered_json;
/// What takes a manifest's place at the registry. None: the layout lacks it, or a part of it.
using Sent = std::optional<LayoutManifest>;

Result<> put_as(Registry& registry, const std::string& reference, const LayoutManifest& manifest) {
  return registry.run(registry.put_manifest(reference, manifest.parsed.media_type, manifest.body));
}

/// Returns whether the registry lists it among its subject's referrers.
net::Task<bool> put_referrer(Registry& registry, const LayoutManifest& manifest) {
  http::ClientRequest put = registry.request(http::Method::kPut, "manifests/" + manifest.digest.str());
  put.headers.set("Content-Type", manifest.parsed.media_type);
  put.body = manifest.body;
  KR_CO_TRY(const auto response, co_await registry.send(std::move(put), "manifest " + manifest.digest.str()));
  co_return response.headers.has("OCI-Subject");
}

json referrer_entry(const LayoutManifest& referrer) {
  json entry = referrer.descriptor();
  if (!referrer.parsed.artifact_type.empty()) entry["artifactType"] = referrer.parsed.artifact_type;
  if (!referrer.parsed.annotations.empty()) entry["annotations"] = json_or_null<json>(referrer.parsed.annotations);
  return entry;
}

/// The index without the children that are missing, and without their attestations. If only one image remains, it is
/// that image, whose digest is known elsewhere.
Result<Sent> reduced(const LayoutManifest& index, const std::map<std::string, Sent>& children) {
  const auto is_missing = [&](const std::string& digest) { return children.contains(digest) && !children.at(digest); };
  KR_TRY(json document, parse_json_object<json>(index.body, "the index"));
  json entries = json::array();
  Sent runnable;
  for (json& entry : document["manifests"]) {
    const std::string digest = string_at(entry, "/digest");
    const std::string attested = string_at(entry, "/annotations/vnd.docker.reference.digest");
    if (is_missing(digest) || is_missing(attested)) continue;
    if (const auto child = children.find(digest); child != children.end()) {
      if (attested.empty()) runnable = child->second;
      entry.update(child->second->descriptor());
    }
    entries.push_back(std::move(entry));
  }
  if (!runnable || entries.size() == 1) return runnable;
  document["manifests"] = std::move(entries);
  KR_TRY(LayoutManifest smaller, LayoutManifest::of(document.dump()));
  return Sent(std::move(smaller));
}

class Staging {
 public:
  Staging(Registry& registry, Observer& observer, const Layout& layout, const LayoutImage& image)
      : registry_(registry), observer_(observer), layout_(layout), image_(image) {}

  Result<StagedImage> run() {
    KR_CHECK(store_platforms());
    KR_TRY(Sent sent, send(image_.digest, 0));
    if (!sent) return lacks("image");
    StagedImage staged{*std::move(sent)};
    if (!missing_.empty()) note_missing(staged.manifest.digest);
    if (staged.manifest.parsed.subject) KR_CHECK(store(staged.manifest));
    KR_CHECK(send_attachments(staged));
    for (const auto& [subject, referrers] : unlisted_) {
      KR_TRY(LayoutManifest list, LayoutManifest::of(index_with(referrers).dump()));
      staged.attachments.insert_or_assign(referrers_tag(subject), std::move(list));
    }
    for (auto& [tag, attachment] : staged.attachments) {
      KR_TRY(attachment, with_present_entries(registry_, tag, std::move(attachment)));
    }
    return staged;
  }

 private:
  std::unexpected<Error> lacks(std::string_view what) const {
    return fail(Code::kNotFound, "the source lacks these parts of the {}; save or copy it again:{}", what,
                as_lines(missing_));
  }

  void note_missing(const Digest& pushed) {
    observer_.note(fmt::format("warning: these parts of {} are missing from the source:{}", image_.digest,
                               as_lines(std::exchange(missing_, {}))));
    if (pushed != image_.digest)
      observer_.note(
          fmt::format("warning: without them its digest differs, so its signatures and pinned digests do not match "
                      "{}; to keep the digest, save all platforms",
                      pushed.str()));
  }

  /// Sends the blobs of all platforms together, and then their manifests. It leaves the others, which lack a part or
  /// have a subject, to `send`.
  Result<> store_platforms() {
    KR_TRY(const std::vector<Digest> digests, layout_.manifests_below(image_.digest));
    std::vector<LayoutManifest> platforms;
    std::vector<artifact::File> files;
    for (const Digest& digest : std::span(digests).subspan(1)) {
      auto manifest = layout_.manifest(digest);
      if (!manifest || manifest->digest != digest || manifest->parsed.subject) continue;
      const auto& parts = manifest->parsed.references;
      if (!std::ranges::all_of(parts, [this](const Descriptor& part) { return !part.is_child() && may_have(part); }))
        continue;
      for (const Descriptor& part : parts) files.push_back(file_of(part));
      platforms.push_back(*std::move(manifest));
    }
    if (platforms.empty()) return {};
    KR_CHECK(transfer_.upload(std::move(files)));
    observer_.step("the manifests to be committed");
    KR_CHECK(for_each_request(registry_, platforms.size(), [&](std::size_t i) {
      return registry_.put_manifest(platforms[i].digest.str(), platforms[i].parsed.media_type, platforms[i].body);
    }));
    for (const LayoutManifest& platform : platforms) stored_.insert(platform.digest);
    return {};
  }

  artifact::File file_of(const Descriptor& blob) const {
    return {layout_.path_of(blob.digest), blob.digest, blob.size};
  }

  bool may_have(const Descriptor& blob) const {
    std::error_code unknown;
    return std::filesystem::exists(layout_.root / layout_.path_of(blob.digest), unknown) || unknown;
  }

  /// Sends all that the manifest references.
  Result<Sent> send(const Digest& digest, int depth) {
    if (depth > kIndexDepthMax) return fail(Code::kInvalidArgument, "indexes are nested too deep");
    auto manifest = layout_.manifest(digest);
    if (!manifest && manifest.error().code == Code::kNotFound) {
      missing_.push_back("manifest " + digest.str());
      return Sent();
    }
    KR_CHECK(manifest);
    if (manifest->digest != digest)
      return fail(Code::kDigestMismatch, "{} does not match its digest; copy it again", layout_.path_of(digest));
    KR_TRY(const bool is_whole, stored_.contains(digest) ? Result<bool>(true) : send_blobs(manifest->parsed));
    if (!is_whole) return Sent();
    return send_children(*std::move(manifest), depth);
  }

  /// False, and nothing is sent, if a blob is neither in the layout nor at the registry.
  Result<bool> send_blobs(const Manifest& manifest) {
    std::vector<artifact::File> files;
    for (const Descriptor& part : manifest.references) {
      if (part.is_child()) continue;
      if (may_have(part)) {
        files.push_back(file_of(part));
        continue;
      }
      auto head = registry_.request(http::Method::kHead, "blobs/" + part.digest.str());
      const auto there = registry_.run(registry_.call(std::move(head), layout_.path_of(part.digest)));
      if (there) continue;
      if (there.error().code != Code::kNotFound) return std::unexpected(there.error());
      missing_.push_back("blob " + part.digest.str());
      return false;
    }
    KR_CHECK(transfer_.upload(std::move(files)));
    return true;
  }

  Result<Sent> send_children(LayoutManifest index, int depth) {
    std::map<std::string, Sent> children;
    bool is_whole = true;
    for (const Descriptor& part : index.parsed.references) {
      if (!part.is_child()) continue;
      KR_TRY(Sent child, send(part.digest, depth + 1));
      if (child) {
        KR_CHECK(store(*child));
      } else {
        missing_.back() += platform_of(index, part.digest);
      }
      if (!child || child->digest != part.digest) {
        is_whole = false;
        left_out_.insert(part.digest);
      }
      children.emplace(part.digest.str(), std::move(child));
    }
    if (is_whole) return Sent(std::move(index));
    KR_TRY(Sent smaller, reduced(index, children));
    if (!smaller) return smaller;
    // The registry may have the rest already, or allow an index to lack platforms.
    const auto taken = store(index);
    if (taken) return Sent(std::move(index));
    if (taken.error().code != Code::kInvalidArgument && taken.error().code != Code::kNotFound)
      return std::unexpected(taken.error());
    left_out_.insert(index.digest);
    return smaller;
  }

  static std::string platform_of(const LayoutManifest& index, const Digest& child) {
    json document = json_or_null<json>(index.body);
    for (const json& entry : document["manifests"])
      if (string_at(entry, "/digest") == child.str() && entry.contains("platform"))
        return fmt::format(" ({}/{})", string_at(entry, "/platform/os"), string_at(entry, "/platform/architecture"));
    return "";
  }

  /// By its digest.
  Result<> store(const LayoutManifest& manifest) {
    if (stored_.contains(manifest.digest)) return {};
    observer_.step("the manifest to be committed");
    if (manifest.parsed.subject) {
      KR_TRY(const bool is_listed, registry_.run(put_referrer(registry_, manifest)));
      if (!is_listed) unlisted_[manifest.parsed.subject->digest].push_back(referrer_entry(manifest));
    } else {
      KR_CHECK(put_as(registry_, manifest.digest.str(), manifest));
    }
    stored_.insert(manifest.digest);
    return {};
  }

  /// Also what is attached to the image's platforms, and to its attachments.
  Result<> send_attachments(StagedImage& staged) {
    KR_TRY(std::vector<Digest> subjects, layout_.manifests_below(image_.digest));
    std::set<Digest> seen(subjects.begin(), subjects.end());
    for (std::size_t i = 0; i < subjects.size(); ++i) {
      KR_TRY(const auto attachments, attachments_of(subjects[i]));
      for (const LayoutImage& one : attachments) {
        KR_CHECK(send_attachment(one, staged));
        KR_TRY(const auto manifests, layout_.manifests_below(one.digest));
        for (const Digest& digest : manifests)
          if (seen.insert(digest).second) subjects.push_back(digest);
      }
    }
    return {};
  }

  Result<> send_attachment(const LayoutImage& attachment, StagedImage& staged) {
    KR_CHECK(store(staged.manifest));  // some registries want the subject first
    KR_TRY(Sent sent, send(attachment.digest, 0));
    if (!sent || !missing_.empty()) return lacks("image's attachment " + attachment.digest.str());
    KR_CHECK(store(*sent));
    if (!attachment.name.tag.empty()) staged.attachments.emplace(attachment.name.tag, *std::move(sent));
    return {};
  }

  /// Several repositories of a layout may have signed one image. The tag of the image's own repository counts.
  Result<std::vector<LayoutImage>> attachments_of(const Digest& subject) const {
    std::vector<LayoutImage> found;
    if (left_out_.contains(subject)) return found;
    std::set<std::string> own_tags;
    const auto is_own = [this](const LayoutImage& one) { return one.name.repository == image_.name.repository; };
    for (auto [next, end] = layout_.attachments.equal_range(subject); next != end; ++next) {
      const LayoutImage& one = next->second;
      if (!left_out_.contains(one.digest)) found.push_back(one);
      if (is_own(one) && !one.name.tag.empty()) own_tags.insert(one.name.tag);
    }
    std::erase_if(found, [&](const LayoutImage& one) { return !is_own(one) && own_tags.contains(one.name.tag); });
    std::map<std::string, Digest> digests;  // by tag
    for (const LayoutImage& one : found)
      if (!one.name.tag.empty() && digests.emplace(one.name.tag, one.digest).first->second != one.digest)
        return fail(Code::kInvalidArgument, "the source has two attachments with the tag {}; save the image on its own",
                    one.name.tag);
    return found;
  }

  Registry& registry_;
  Observer& observer_;
  const Layout& layout_;
  const LayoutImage& image_;
  const Transfer transfer_{registry_, observer_, layout_.root};
  std::set<Digest> stored_;
  std::set<Digest> left_out_;         // manifests that are missing, or that a smaller index replaces
  std::vector<std::string> missing_;  // for the user
  std::map<Digest, json> unlisted_;   // by subject, the referrers that a registry without their API has taken
};

}  // namespace

Result<StagedImage> stage_image(Registry& registry, Observer& observer, const Layout& layout,
                                const LayoutImage& image) {
  return Staging(registry, observer, layout, image).run();
}

Result<> hold_image(Registry& registry, const StagedImage& image) {
  return put_as(registry, image.manifest.digest.str(), image.manifest);
}

Result<> publish_image(Registry& registry, const StagedImage& image, const std::string& reference) {
  for (const auto& [tag, attachment] : image.attachments) KR_CHECK(put_as(registry, tag, attachment));
  return put_as(registry, reference, image.manifest);
}

}  // namespace kraken::client
