#include "src/node/servers/console/image.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/human.h"
#include "src/net/deadline.h"
#include "src/node/catalog/blocked.h"
#include "src/node/metadata/aliases.h"
#include "src/node/upkeep/pull_record.h"

namespace kraken::console {

using json = nlohmann::ordered_json;

namespace {

constexpr std::uint64_t kConfigBytesMax = 1 << 20;
constexpr Duration kBackendTimeout = std::chrono::seconds(5);

/// A tag or a digest as the viewer gave it.
struct Wanted {
  Repository repository;
  std::string text;
  registry::Reference reference = {};
  std::optional<DigestName> name = {};

  /// One message for all cases, which must not reveal whether another repository has the digest.
  std::unexpected<Error> not_found(bool is_mirror) const {
    return fail(Code::kNotFound, "{} has no manifest {} in this cluster{}", repository, text,
                is_mirror ? "; if its upstream has one, the first pull caches it" : "");
  }
};

net::Task<Wanted> parse_wanted(ImageSources sources, Repository repository, std::string text) {
  Wanted wanted{std::move(repository), std::move(text)};
  if (!wanted.text.contains(':')) {
    KR_CO_TRY(wanted.reference, TagName::parse(wanted.text));
    co_return wanted;
  }
  KR_CO_TRY(const DigestName name, DigestName::parse(wanted.text));
  const auto digest = co_await metadata::content_of(sources.catalog->metadata(), name);
  if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
  wanted.name = name;
  wanted.reference = digest.value_or(name.key());
  co_return wanted;
}

/// Asks no backend. The result has no body.
net::Task<registry::ManifestContent> find_stored(ImageSources sources, Wanted wanted) {
  const auto not_found = wanted.not_found(sources.catalog->has_upstream(wanted.repository));
  registry::ManifestContent found;
  if (const auto* const tag = std::get_if<TagName>(&wanted.reference)) {
    KR_CO_TRY(const auto named, co_await sources.catalog->metadata().tags.get(wanted.repository, *tag));
    if (!named.row) co_return not_found;
    found.digest = named.row->digest;
    found.pushed_as = named.pushed_as;
  } else {
    found.digest = std::get<Digest>(wanted.reference);
  }
  KR_CO_TRY(const auto manifest, co_await sources.catalog->stored_manifest(wanted.repository, found.digest));
  if (!manifest.row || manifest.row->opaque()) co_return not_found;
  found.media_type = manifest.row->media_type;
  found.is_cached = manifest.row->provenance.is_cached();
  co_return found;
}

net::Task<std::string> read_stored(ImageSources sources, content::Permit permit, Digest digest,
                                   std::uint64_t bytes_max) {
  const auto blob = co_await sources.catalog->metadata().blobs.get(digest);
  if (blob && blob->row && blob->row->holders.empty())
    co_return fail(Code::kNotFound, "{} was evicted; the next pull caches it again", digest);
  const content::ReadOptions options{.from = content::ReadOptions::From::kStored};
  KR_CO_TRY(const content::SourcePtr source, co_await sources.store->open(std::move(permit), digest, options));
  co_return co_await content::read_all(*source, bytes_max);
}

net::Task<registry::ManifestContent> read_manifest(ImageSources sources, content::Permit permit, Wanted wanted,
                                                   bool local_only) {
  if (sources.catalog->has_upstream(wanted.repository)) {
    KR_CO_TRY(auto stored, co_await find_stored(sources, wanted));
    KR_CO_TRY(stored.body, co_await read_stored(sources, permit, stored.digest, kManifestBytesMax));
    co_return stored;
  }
  if (local_only) {
    KR_CO_TRY(const bool is_absent, co_await sources.store->is_absent_locally(permit, wanted.reference));
    if (is_absent) co_return wanted.not_found(false);
  }
  auto content = co_await sources.store->manifest(permit, wanted.reference);
  if (!content && content.error().code == Code::kNotFound) co_return wanted.not_found(false);
  co_return content;
}

/// The store refuses a blocked manifest, so only the reason is shown.
net::Task<json> describe_refused(ImageSources sources, Wanted wanted, Error refusal) {
  KR_CO_TRY(const auto stored, co_await find_stored(sources, wanted));
  KR_CO_TRY(const auto why,
            co_await catalog::why_blocked(sources.catalog->metadata(), wanted.repository, stored.digest));
  if (why.empty()) co_return std::unexpected(std::move(refusal));
  const json image{
      {"digest", stored.digest.str()}, {"blocked", why}, {"referrers", json::array()}, {"warnings", json::array()}};
  co_return image;
}

bool is_image_config(const Descriptor& blob) {
  return blob.media_type == "application/vnd.oci.image.config.v1+json" ||
         blob.media_type == "application/vnd.docker.container.image.v1+json";
}

net::Task<std::string> read_config(ImageSources sources, content::Permit permit, Descriptor config, bool is_mirror) {
  KR_CO_TRY(const Digest digest,
            co_await metadata::content_of(sources.catalog->metadata(), config.sha512.value_or(config.digest)));
  if (is_mirror) co_return co_await read_stored(sources, std::move(permit), digest, kConfigBytesMax);
  co_return co_await sources.store->read(std::move(permit), digest, kConfigBytesMax);
}

/// Includes what cosign attaches under tags such as sha256-HEX.sig.
net::Task<void> add_referrers(ImageSources sources, content::Permit permit, DigestName subject, bool local_only,
                              json* list) {
  const auto add = [list](const DigestName& name, const std::string& type, const std::string& annotations) {
    list->push_back({{"digest", name.str()}, {"artifact_type", type}, {"annotations", annotations}});
  };
  KR_CO_TRY(const Repository repository, permit.repository());
  for (const char* suffix : {"sig", "att", "sbom"}) {
    const std::string tag = fmt::format("sha256-{}.{}", subject.key().hex(), suffix);
    KR_CO_TRY(const Wanted wanted, co_await parse_wanted(sources, repository, tag));
    const auto found = co_await read_manifest(sources, permit, wanted, true);
    if (!found && found.error().code != Code::kNotFound) co_return std::unexpected(found.error());
    if (found) add(found->digest, fmt::format("application/vnd.dev.cosign.artifact.{}.v1+json", suffix), "");
  }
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
  KR_CO_TRY(const Repository repository, permit.repository());
  const bool is_mirror = sources.catalog->has_upstream(repository);
  KR_CO_TRY(const Wanted wanted, co_await parse_wanted(sources, repository, std::move(reference)));
  const auto read = co_await read_manifest(sources, permit, wanted, local_only);
  if (!read && read.error().code == Code::kDenied) co_return co_await describe_refused(sources, wanted, read.error());
  KR_CO_TRY(const auto content, read);
  KR_CO_TRY(const Manifest manifest, Manifest::parse(content.body, content.media_type));
  const DigestName name = wanted.name.value_or(content.pushed_as.value_or(content.digest));
  json image{{"digest", name.str()},     {"media_type", content.media_type}, {"artifact_type", manifest.artifact_type},
             {"manifest", content.body}, {"referrers", json::array()},       {"warnings", json::array()}};
  const auto why = co_await catalog::why_blocked(sources.catalog->metadata(), repository, content.digest);
  if (!why) image["warnings"].push_back("Cannot tell whether a layer is blocked: " + why.error().detail);
  if (why && !why->empty()) image["blocked"] = *why;
  const auto pulls = co_await upkeep::last_pulled(sources.catalog->metadata(), repository, {content.digest});
  if (pulls) image["last_pulled"] = pulls->front() ? json(to_rfc3339(*pulls->front())) : json();
  if (content.is_cached) image["cached"] = true;
  if (content.stale) image["warnings"].push_back("No quorum is available, so this page may be out of date.");

  const auto config = std::ranges::find_if(manifest.references, is_image_config);
  if (config != manifest.references.end()) {
    const auto text = co_await net::with_deadline(kBackendTimeout, read_config(sources, permit, *config, is_mirror));
    if (text) {
      image["config"] = *text;
    } else if (!content.is_cached || text.error().code != Code::kNotFound) {
      image["warnings"].push_back("Cannot read the image config: " + text.error().detail);
    }
  }
  const auto listed = co_await add_referrers(sources, permit, name, local_only || is_mirror, &image["referrers"]);
  if (!listed) image["warnings"].push_back("The list of attachments is incomplete: " + listed.error().detail);
  co_return image;
}

}  // namespace kraken::console
