#include "src/node/servers/proxy/registry_catalog.h"

#include <algorithm>

#include "src/node/catalog/lookup.h"
#include "src/node/catalog/ownership.h"
#include "src/node/catalog/replicated.h"
#include "src/node/metadata/aliases.h"

namespace kraken::proxy {
namespace {

net::Task<registry::ManifestContent> failed_read(Error error) { co_return std::unexpected(std::move(error)); }

}  // namespace

net::Task<registry::ManifestContent> RegistryCatalog::read(const content::Permit& permit, registry::Reference reference,
                                                           content::Consistency consistency) {
  auto repository = permit.repository();
  if (!repository) return failed_read(std::move(repository).error());
  return catalog_.manifest(*std::move(repository), std::move(reference), consistency);
}

net::Task<bool> RegistryCatalog::is_absent_locally(content::Permit permit, registry::Reference reference) {
  KR_CO_TRY(Repository repository, permit.repository());
  co_return co_await catalog_.is_absent_locally(std::move(repository), std::move(reference));
}

net::Task<registry::PutOutcome> RegistryCatalog::put(registry::ManifestPut put) {
  auto writing =
      catalog_.put({.repository = std::move(put.repository),
                    .manifest = put.digest,
                    .sent = catalog::SentManifest{std::move(put.body), std::move(put.manifest), put.pushed_ms},
                    .tags = std::move(put.tags),
                    .precondition = std::move(put.precondition),
                    .pushed_as = std::move(put.pushed_as),
                    .from = std::move(put.from),
                    .keep = put.keep,
                    .is_load = put.is_load,
                    .request = std::move(put.request)});
  KR_CO_TRY(registry::PutOutcome outcome, co_await std::move(writing));
  co_return outcome;
}

net::Task<> RegistryCatalog::keep(Repository repository, Digest manifest, RequestInfo request) {
  return catalog::keep_cached(catalog_, std::move(repository), manifest, std::move(request));
}

net::Task<registry::Page> RegistryCatalog::list(Repository repository, std::string after, std::size_t count) {
  // A request for no names still asks whether the repository exists.
  KR_CO_TRY(auto found, co_await catalog_.tags(repository, std::move(after), std::max<std::size_t>(count, 1)));
  if (!found.is_repository_known && found.names.empty()) {
    if (found.stale && !found.stale->age)
      co_return fail(Code::kUnavailable, "the cluster has no repository {}, and its backend could not be listed",
                     repository);
    co_return fail(Code::kNotFound, "repository {} not found", repository);
  }
  if (count == 0) found.names.clear();
  co_return registry::Page{std::move(found.names), found.more && count > 0, found.stale};
}

net::Task<registry::Page> RegistryCatalog::catalog(std::string after, std::size_t count) {
  if (count == 0) co_return registry::Page();
  co_return co_await catalog_.repositories(std::move(after), count);
}

net::Task<Digest> RegistryCatalog::find(DigestName name) { return catalog::find_content(catalog_, std::move(name)); }

net::Task<std::optional<registry::TagValue>> RegistryCatalog::take(Repository repository, TagName tag,
                                                                   std::optional<Digest> manifest, std::string from,
                                                                   TagVersion version) {
  catalog::ReplicatedTag told{std::move(repository), std::move(tag), manifest, std::move(version), std::move(from)};
  KR_CO_TRY(const auto row, co_await catalog::take_tag(catalog_, std::move(told)));
  co_return catalog::value_of(row);
}

net::Task<> RegistryCatalog::drop(Repository repository, Digest manifest, registry::Replicated told) {
  const auto time_ms = told.version ? std::optional(told.version->push.time_ms) : std::nullopt;
  return catalog::drop_untagged(catalog_, std::move(repository), manifest, std::move(told.from), time_ms);
}

net::Task<Digest> RegistryCatalog::tags_checksum(Repository repository, std::string after, std::uint32_t count) {
  KR_CO_TRY(const auto page, co_await catalog_.stored_tags(std::move(repository), std::move(after), count));
  co_return metadata::checksum_of(page.tags);
}

net::Task<bool> RegistryCatalog::was_deleted_after(Repository repository, registry::Reference reference,
                                                   PushStamp push) {
  return catalog::was_deleted_after(catalog_, std::move(repository), std::move(reference), std::move(push));
}

net::Task<> RegistryCatalog::name(Repository repository, TagName tag, Digest manifest, DigestName name) {
  return metadata::name_pushed(catalog_.metadata(), std::move(repository), manifest, {std::move(tag)}, std::move(name));
}

}  // namespace kraken::proxy
