#include "src/registry/oci/container_image.h"

#include <algorithm>
#include <deque>

#include "src/core/manifest_labels.h"

namespace kraken::registry {
namespace {

constexpr std::size_t kEntriesReadMax = 100;
constexpr std::uint64_t kImageConfigBytesMax = 8 << 20;
constexpr std::size_t kImageConfigValuesMax = 1'000'000;

bool is_file_system(const Descriptor& layer) {
  const std::string& type = layer.media_type;
  return type.starts_with("application/vnd.oci.image.layer.") ||
         type.starts_with("application/vnd.docker.image.rootfs.") || type.starts_with("application/vnd.erofs.");
}

/// The media type that makes it something other than a container image, if there is one. REQUIRES: it is no index.
std::optional<std::string> foreign_type(const Manifest& manifest) {
  if (manifest.artifact_type != "application/vnd.oci.image.config.v1+json" &&
      manifest.artifact_type != "application/vnd.docker.container.image.v1+json")
    return manifest.artifact_type;
  // Ollama's models have the configuration type of an image.
  const auto layer = std::find_if_not(manifest.references.begin() + 1, manifest.references.end(), is_file_system);
  return layer == manifest.references.end() ? std::nullopt : std::optional(layer->media_type);
}

net::Task<Digest> stored_digest(Interfaces source, Descriptor entry) {
  if (entry.sha512 && source.aliases != nullptr) co_return co_await source.aliases->find(*entry.sha512);
  co_return entry.digest;
}

net::Task<> check_platform(Interfaces source, content::Permit permit, Descriptor config, std::string platform) {
  KR_CO_TRY(const Digest digest, co_await stored_digest(source, std::move(config)));
  KR_CO_TRY(const std::string text, co_await source.store->read(std::move(permit), digest, kImageConfigBytesMax));
  const auto image = parse_message<PlatformLabels>(text, {.values = kImageConfigValuesMax});
  if (!image && image.error().code == Code::kTooLarge)
    co_return fail(Code::kTooLarge, "the image's configuration is too large: {}", image.error().detail);
  if (!image) co_return fail(Code::kInvalidArgument, "the image's configuration is not a JSON object");
  const std::string own = image->os.value + "/" + image->architecture.value;
  if (own == platform || own.starts_with('/') || own.ends_with('/')) co_return Result<>();
  co_return fail(Code::kInvalidArgument, "the image is for {:.40}, and this host runs {}", own, platform);
}

}  // namespace

net::Task<> check_container_image(Interfaces source, content::Permit permit, Digest digest, std::string platform) {
  std::string found = "an empty index";
  std::deque<Descriptor> unread{{.digest = digest, .media_type = {}}};
  for (std::size_t count = 0; !unread.empty(); ++count, unread.pop_front()) {
    if (count == kEntriesReadMax)
      co_return fail(Code::kInvalidArgument, "none of the index's first {} entries is a container image", count);
    KR_CO_TRY(const Digest next, co_await stored_digest(source, unread.front()));
    const auto content = co_await source.store->manifest(permit, next);
    if (!content && count > 0 && content.error().code == Code::kNotFound) continue;  // a sparse index
    KR_CO_CHECK(content);
    KR_CO_TRY(const auto manifest, Manifest::parse(content->body, content->media_type));
    if (manifest.is_index) {
      for (const Descriptor& entry : manifest.references)
        if (entry.is_child() && unread.size() <= kEntriesReadMax) unread.push_back(entry);
    } else if (const auto type = foreign_type(manifest)) {
      found = *type;
    } else if (count == 0 && !platform.empty()) {
      co_return co_await check_platform(source, permit, manifest.references.front(), platform);
    } else {
      co_return Result<>();
    }
  }
  co_return fail(Code::kInvalidArgument,
                 "only container images can be unpacked, not {:.80}; preheat it without --unpack", found);
}

}  // namespace kraken::registry
