#include "src/node/catalog/protected_tags.h"

#include <algorithm>

#include "src/node/catalog/lookup.h"

namespace kraken::catalog {

std::vector<TagName> kept_tags(const Catalog& catalog, const ManifestPush& push) {
  if (push.keep) return push.tags;
  std::vector<TagName> tags;
  std::ranges::copy_if(push.tags, std::back_inserter(tags),
                       [&](const TagName& tag) { return catalog.protection(push.repository, tag).from_overwrite; });
  return tags;
}

net::Task<> look_at_kept(Catalog& catalog, const ManifestPush& push) {
  // A load does not depend on its upstream. The entry itself keeps the tags that have rows.
  if (!catalog.has_backends() || push.is_load) co_return Result<>{};
  for (const TagName& tag : kept_tags(catalog, push)) {
    KR_CO_TRY(const TagFound found, co_await find_tag(catalog, push.repository, tag, Intent::kChange));
    if (found.row && found.row->digest != push.manifest) co_return std::unexpected(tag_stays(catalog, push, tag.str()));
  }
  co_return Result<>{};
}

Error tag_stays(const Catalog& catalog, const ManifestPush& push, const std::string& tag) {
  const auto name = TagName::parse(tag);
  if (name && catalog.protection(push.repository, *name).from_overwrite) return is_protected(push.repository, tag);
  return {Code::kDenied,
          fmt::format("{}:{} already exists, and you do not have permission to overwrite tags", push.repository, tag)};
}

Error is_protected(const Repository& repository, const std::string& tag) {
  return {Code::kDenied, fmt::format("{}:{} is protected and cannot be changed", repository, tag)};
}

net::Task<> may_delete(Catalog& catalog, Repository repository, TagName tag) {
  if (!catalog.protection(repository, tag).from_delete) co_return Result<>{};
  KR_CO_TRY(const TagFound found, co_await catalog.metadata().tags.get(repository, tag));
  if (found.row) co_return std::unexpected(is_protected(repository, tag.str()));
  // It may be there a moment later.
  co_return fail(Code::kNotFound, "no tag {}:{}", repository, tag);
}

net::Task<std::optional<std::vector<TagName>>> tags_that_may_go(Catalog& catalog, Repository repository,
                                                                Digest manifest) {
  if (!catalog.protection(repository, std::nullopt).from_delete) co_return std::nullopt;
  KR_CO_TRY(auto names, co_await catalog.metadata().manifests.get_names(repository, manifest));
  for (const TagName& tag : names.tags)
    if (catalog.protection(repository, tag).from_delete) co_return std::unexpected(is_protected(repository, tag.str()));
  if (names.tags.size() >= state::kNeedsShown)
    co_return fail(Code::kConflict, "at least {} tags reference {}, and {} has protected tags; delete the tags first",
                   state::kNeedsShown, manifest, repository);
  co_return std::move(names.tags);
}

}  // namespace kraken::catalog
