// The catalog's lists of referrers (distribution-spec "Listing Referrers"). Each referrer's own entry writes its row,
// so none is lost when many attach at once. A subject that is named by its SHA-512 has a list of its own.

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/json.h"
#include "src/base/log.h"
#include "src/core/manifest.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/available.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::catalog {

namespace {

std::string text_of(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

/// "<algorithm>-<hexadecimal digits>", of which at most 64 (distribution-spec "Referrers Tag Schema").
std::string fallback_tag(const DigestName& subject) {
  std::string tag = subject.str().substr(0, sizeof("sha256:") - 1 + 64);
  std::ranges::replace(tag, ':', '-');
  return tag;
}

/// Reads from the manifest what was too long for its row.
net::Task<> describe_referrer(Catalog& catalog, Repository repository, registry::Referrer& referrer) {
  KR_CO_TRY(const auto content, co_await catalog.manifest(repository, registry::Reference(referrer.digest)));
  KR_CO_TRY(auto manifest, Manifest::parse(content.body, content.media_type));
  referrer.artifact_type = std::move(manifest.artifact_type);
  referrer.annotations = std::move(manifest.annotations);
  co_return Result<>{};
}

/// Returns the tag's entries that the repository has and that name no other subject. It returns nothing if the cluster
/// lacks the tag and its backend cannot be asked. It sets `stale` if the tag is stale.
net::Task<std::optional<std::vector<registry::Referrer>>> in_fallback_tag(Catalog& catalog, Repository repository,
                                                                          DigestName subject,
                                                                          std::optional<registry::Staleness>& stale) {
  std::vector<registry::Referrer> found;
  auto tag = TagName::parse(fallback_tag(subject));
  if (!tag) co_return found;
  const auto content = co_await catalog.manifest(repository, registry::Reference(*tag));
  if (!content && content.error().code == Code::kNotFound) co_return found;
  if (!content) {
    const auto is_absent = co_await catalog.is_absent_locally(repository, *tag);
    if (is_absent.value_or(false)) co_return std::nullopt;
  }
  if (!content) co_return std::unexpected(content.error());
  if (!stale) stale = content->stale;
  const nlohmann::json index = json_or_null(content->body);
  const auto entries = index.is_object() ? index.find("manifests") : index.end();
  if (!index.is_object() || entries == index.end() || !entries->is_array()) co_return found;
  if (entries->size() > kManifestReferencesMax)
    co_return fail(Code::kTooLarge, "the tag {} exceeds the limit of {} referrers", *tag, kManifestReferencesMax);
  for (const nlohmann::json& entry : *entries) {
    if (!entry.is_object()) continue;
    const auto name = DigestName::parse(text_of(entry, "digest"));
    if (!name) continue;
    const auto digest = co_await metadata::content_of(catalog.metadata(), *name);
    if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
    if (!digest) continue;
    auto lookup = co_await find_manifest(catalog, repository, *digest);
    if (!lookup && catalog.has_upstream(repository)) co_return std::nullopt;
    if (!lookup) lookup = co_await catalog.metadata().manifests.get(repository, *digest);  // its backend is down
    KR_CO_TRY(const auto row, std::move(lookup));
    if (!row.row || row.row->opaque() || row.row->subject.value_or(subject.key()) != subject.key()) continue;
    registry::Referrer one{.digest = *digest,
                           .media_type = row.row->media_type,
                           .size = row.row->size,
                           .artifact_type = text_of(entry, "artifactType"),
                           .annotations = {}};
    if (const auto annotations = entry.find("annotations"); annotations != entry.end() && annotations->is_object())
      one.annotations = annotations->dump();
    if (name->is_sha512()) one.pushed_as = *name;
    found.push_back(std::move(one));
  }
  co_return found;
}

/// Says how current the list is. `problem` is why it lacks the backend's part. kUnavailable: it may be incomplete.
net::Task<std::optional<registry::Staleness>> judge_list(Catalog& catalog, Repository repository, DigestName subject,
                                                         std::optional<Error> problem) {
  metadata::Client& client = catalog.metadata();
  const auto stale = problem ? std::optional(registry::Staleness::of_backend({})) : std::nullopt;
  if (!catalog.has_upstream(repository)) co_return stale;
  const auto image = co_await client.manifests.get(repository, subject.key(), metadata::Read::kLocal);
  const bool is_known = image && image->row;
  if (is_known && !image->row->provenance.is_cached()) co_return stale;  // its referrers are pushed here too
  if (is_known) {
    const auto noted =
        co_await metadata::ask(client, client.shards().of(repository),
                               state::GetReferrersCached{repository, subject.key()}, metadata::Read::kLocal);
    if (noted && noted->is_cached) co_return stale;
    if (noted && !problem) std::ignore = co_await client.propose(state::NoteReferrersCached{repository, subject.key()});
  }
  if (!problem) co_return std::nullopt;
  const Code code = problem->code == Code::kTooLarge ? Code::kTooLarge : Code::kUnavailable;
  co_return fail(code, "the referrers of {} are unknown: {}", subject.str(), problem->detail);
}

/// Adds those of `others` that belong on the page, which begins after `after`.
void merge_referrers(registry::ReferrersPage& page, std::vector<registry::Referrer> others,
                     std::optional<Digest> after) {
  const auto by_digest = [](const registry::Referrer& one) { return one.digest; };
  std::erase_if(others, [&](const registry::Referrer& one) {
    const bool on_other_page =
        (after && one.digest <= *after) || (page.more && one.digest > page.referrers.back().digest);
    return on_other_page || std::ranges::binary_search(page.referrers, one.digest, {}, by_digest);
  });
  std::ranges::move(others, std::back_inserter(page.referrers));
  std::ranges::sort(page.referrers, {}, by_digest);
  // An index may list one twice.
  const auto [first, last] = std::ranges::unique(page.referrers, {}, by_digest);
  page.referrers.erase(first, last);
}

}  // namespace

net::Task<registry::ReferrersPage> Catalog::referrers(Repository repository, DigestName subject,
                                                      std::optional<DigestName> behind) {
  std::optional<Digest> after;
  if (behind) {
    KR_CO_TRY(after, co_await metadata::content_of(metadata_, *std::move(behind)));
  }
  Result<ImportedList> imported;
  if (importer_) imported = co_await importer_->referrers(repository, subject);
  if (!imported)
    log::info("blobs.backend_not_listed", "repository={} error=\"{}\"", repository, imported.error().detail);
  metadata::Available available(metadata_);
  metadata::ManifestRows& rows = reader(available, Consistency::kConfigured).manifests;
  KR_CO_TRY(auto answer, co_await rows.list_referrers(repository, subject.key(), after));
  registry::ReferrersPage page;
  page.more = answer.more;
  page.stale = available.stale();
  if (!page.stale && !answer.indexed) {
    // The answer is whole without it; the next ones are quicker.
    std::ignore = co_await metadata_.manifests.index_referrers(repository);
  }
  for (auto& [digest, row] : answer.referrers) {
    registry::Referrer one{.digest = digest,
                           .media_type = std::move(row.media_type),
                           .size = row.size,
                           .artifact_type = std::move(row.artifact_type),
                           .annotations = std::move(row.annotations)};
    if (!row.pushed_as.empty()) {
      KR_CO_TRY(one.pushed_as, DigestName::parse(row.pushed_as));
    }
    if (!row.described) KR_CO_CHECK(co_await describe_referrer(*this, repository, one));
    page.referrers.push_back(std::move(one));
  }

  KR_CO_TRY(auto tagged, co_await in_fallback_tag(*this, repository, subject, page.stale));
  std::optional<Error> problem;
  if (!imported) problem = imported.error();
  if (imported && !imported->exists && !tagged)
    problem = Error{Code::kUnavailable, "the upstream could not be asked for its referrers tag"};
  KR_CO_TRY(auto stale, co_await judge_list(*this, repository, subject, std::move(problem)));
  if (!stale && imported->stale_age) stale = registry::Staleness::of_backend(imported->stale_age);
  if (!page.stale) page.stale = stale;
  merge_referrers(page, std::move(tagged).value_or(std::vector<registry::Referrer>()), after);
  co_return page;
}

}  // namespace kraken::catalog
