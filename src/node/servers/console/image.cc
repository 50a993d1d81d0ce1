#include "src/node/servers/console/image.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/net/deadline.h"
#include "src/node/metadata/aliases.h"

namespace kraken::console {
namespace {

using json = nlohmann::ordered_json;

constexpr std::uint64_t kConfigBytesMax = 1 << 20;
constexpr Duration kBackendTimeout = std::chrono::seconds(5);

net::Task<registry::ManifestContent> read_manifest(ImageSources sources, content::Permit permit, std::string text,
                                                   bool local_only) {
  registry::Reference reference;
  std::optional<DigestName> name;
  if (text.contains(':')) {
    KR_CO_TRY(name, DigestName::parse(text));
    const auto digest = co_await metadata::content_of(sources.catalog->metadata(), *name);
    if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
    reference = digest.value_or(name->key());
  } else {
    KR_CO_TRY(reference, TagName::parse(text));
  }
  // One message for all cases, which must not reveal whether another repository has the digest.
  const auto not_found = fail(Code::kNotFound, "{} has no manifest {} in this cluster", permit.name(), text);
  if (local_only) {
    KR_CO_TRY(const bool is_absent, co_await sources.store->is_absent_locally(permit, reference));
    if (is_absent) co_return not_found;
  }
  auto content = co_await sources.store->manifest(permit, reference);
  if (!content && content.error().code == Code::kNotFound) co_return not_found;
  if (content && name) content->pushed_as = name;
  co_return content;
}

bool is_image_config(const Descriptor& blob) {
  return blob.media_type == "application/vnd.oci.image.config.v1+json" ||
         blob.media_type == "application/vnd.docker.container.image.v1+json";
}

net::Task<std::string> read_config(ImageSources sources, content::Permit permit, Descriptor config) {
  KR_CO_TRY(const Digest digest,
            co_await metadata::content_of(sources.catalog->metadata(), config.sha512.value_or(config.digest)));
  co_return co_await sources.store->read(std::move(permit), digest, kConfigBytesMax);
}

/// Includes what cosign attaches under tags such as sha256-HEX.sig.
net::Task<void> add_referrers(ImageSources sources, content::Permit permit, DigestName subject, bool local_only,
                              json* list) {
  const auto add = [list](const DigestName& name, const std::string& type, const std::string& annotations) {
    list->push_back({{"digest", name.str()}, {"artifact_type", type}, {"annotations", annotations}});
  };
  for (const char* suffix : {"sig", "att", "sbom"}) {
    const std::string tag = fmt::format("sha256-{}.{}", subject.key().hex(), suffix);
    const auto found = co_await read_manifest(sources, permit, tag, true);
    if (!found && found.error().code != Code::kNotFound) co_return std::unexpected(found.error());
    if (found) add(found->digest, fmt::format("application/vnd.dev.cosign.artifact.{}.v1+json", suffix), "");
  }
  KR_CO_TRY(const Repository repository, permit.repository());
  bool more = false;
  if (local_only) {
    KR_CO_TRY(const auto page, co_await sources.catalog->stored_referrers(repository, subject.key()));
    for (const auto& [digest, row] : page.referrers) add(digest, row.artifact_type, row.annotations);
    more = page.more;
  } else {
    auto listing = sources.referrers->list(repository, subject, std::nullopt);
    KR_CO_TRY(const auto page, co_await net::with_deadline(kBackendTimeout, std::move(listing)));
    for (const registry::Referrer& one : page.referrers) add(one.name(), one.artifact_type, one.annotations);
    more = page.more;
  }
  if (more) co_return fail(Code::kTooLarge, "only the first {} are shown", list->size());
  co_return Result<>{};
}

}  // namespace

net::Task<json> describe_image(ImageSources sources, content::Permit permit, std::string reference, bool local_only) {
  KR_CO_TRY(const auto content, co_await read_manifest(sources, permit, std::move(reference), local_only));
  KR_CO_TRY(const Manifest manifest, Manifest::parse(content.body, content.media_type));
  const DigestName name = content.pushed_as.value_or(content.digest);
  json image{{"digest", name.str()},     {"media_type", content.media_type}, {"artifact_type", manifest.artifact_type},
             {"manifest", content.body}, {"referrers", json::array()},       {"warnings", json::array()}};
  if (content.stale) image["warnings"].push_back("No quorum is available, so this page may be out of date.");

  const auto config = std::ranges::find_if(manifest.references, is_image_config);
  if (config != manifest.references.end()) {
    const auto text = co_await net::with_deadline(kBackendTimeout, read_config(sources, permit, *config));
    if (text) {
      image["config"] = *text;
    } else {
      image["warnings"].push_back("Cannot read the image config: " + text.error().detail);
    }
  }
  const auto listed = co_await add_referrers(sources, permit, name, local_only, &image["referrers"]);
  if (!listed) image["warnings"].push_back("The list of attachments is incomplete: " + listed.error().detail);
  co_return image;
}

}  // namespace kraken::console
