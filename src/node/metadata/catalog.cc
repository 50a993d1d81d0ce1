#include "src/node/metadata/catalog.h"

#include "src/node/metadata/aliases.h"

namespace kraken::metadata {

bool has_upstream(const Client& client, const Repository& repository) {
  const Importer* const importer = client.options().importer;
  return importer != nullptr && importer->has_upstream(repository);
}

Result<> check_writable(const Client& client, const Repository& repository) {
  const Importer* const importer = client.options().importer;
  return importer == nullptr ? Result<>() : importer->check_writable(repository);
}

TagTraits traits_of(const Client& client, const QualifiedTag& name, const TagRow& row) {
  const Importer* const importer = client.options().importer;
  const auto protection = client.protection(name.repository, name.tag);
  const bool is_cached = row.provenance.is_cached();
  return {.is_immutable = row.revision != 0 && protection.from_overwrite && protection.from_delete,
          .is_mirrored = is_cached,
          .hides_upstream = !is_cached && importer != nullptr && importer->is_mirrored(name)};
}

net::Task<TagFound> find_upstream_tag(Client& client, QualifiedTag name) {
  TagFound found;
  Importer* const importer = client.options().importer;
  if (importer == nullptr) co_return found;
  const auto digest = co_await importer->upstream_tag(std::move(name));
  if (!digest && digest.error().code != Code::kNotFound) co_return std::unexpected(digest.error());
  if (digest) found.row = TagRow{.digest = *digest, .provenance = {.origin = Origin::kCached}};
  co_return found;
}

net::Task<TagFound> find_tag(Client& client, Repository repository, TagName tag, Intent intent) {
  KR_CO_TRY(TagFound found, co_await client.get_tag(repository, tag));
  co_return co_await follow_backend(client, std::move(repository), std::move(tag), std::move(found), intent);
}

net::Task<TagFound> follow_backend(Client& client, Repository repository, TagName tag, TagFound found, Intent intent) {
  Importer* const importer = client.options().importer;
  if (importer == nullptr || found.tombstone) co_return found;
  if (found.row && (intent == Intent::kChange || !found.row->provenance.is_imported())) co_return found;
  co_return co_await importer->tag(std::move(repository), std::move(tag), std::move(found), intent);
}

net::Task<ManifestFound> find_manifest(Client& client, Repository repository, Digest digest, Intent intent,
                                       bool is_listed) {
  KR_CO_TRY(ManifestFound found, co_await client.get_manifest(repository, digest));
  Importer* const importer = client.options().importer;
  if (importer == nullptr || found.row || found.tombstone) co_return found;
  auto row = co_await importer->manifest(std::move(repository), digest, intent, is_listed);
  if (!row && row.error().code == Code::kNotFound) co_return found;
  KR_CO_TRY(found.row, std::move(row));
  co_return found;
}

net::Task<Digest> find_content(Client& client, DigestName name) {
  auto content = co_await content_of(client, name);
  Importer* const importer = client.options().importer;
  if (content || content.error().code != Code::kNotFound || importer == nullptr) co_return content;
  co_return co_await importer->alias(std::move(name));
}

net::Task<> prepare_tag_change(Client& client, Repository repository, TagName tag) {
  if (client.options().importer != nullptr)
    KR_CO_CHECK(co_await find_tag(client, std::move(repository), std::move(tag), Intent::kChange));
  co_return Result<>();
}

net::Task<> prepare_manifest_delete(Client& client, Repository repository, Digest digest) {
  if (client.options().importer == nullptr) co_return Result<>();
  KR_CO_TRY(const auto found, co_await find_manifest(client, repository, digest, Intent::kChange));
  if (!found.row) co_return Result<>();
  const bool may_be_protected = found.row->push.is_import() && client.protection(repository, std::nullopt).from_delete;
  constexpr int kWaitsMax = 5;  // for one running import; together about as long as a protected push waits
  for (int waits = 1;; ++waits) {
    const auto imported = co_await import_tags(client, repository);
    if (imported || !may_be_protected) co_return Result<>();
    if (imported.error().code != Code::kPending || waits == kWaitsMax)
      co_return fail(Code::kUnavailable, "cannot check for protected tags: {}", imported.error().detail);
  }
}

net::Task<> import_tags(Client& client, Repository repository) {
  if (Importer* const importer = client.options().importer) co_return co_await importer->tags(std::move(repository));
  co_return Result<>();
}

net::Task<> import_repository(Client& client, Repository repository) {
  KR_CO_CHECK(co_await import_tags(client, repository));
  if (Importer* const importer = client.options().importer)
    co_return co_await importer->manifests(std::move(repository));
  co_return Result<>();
}

net::Task<> import_attachments(Client& client, Repository repository, DigestName subject) {
  KR_CO_CHECK(co_await import_tags(client, repository));
  if (Importer* const importer = client.options().importer)
    KR_CO_CHECK(co_await importer->referrers(std::move(repository), std::move(subject)));
  co_return Result<>();
}

}  // namespace kraken::metadata
