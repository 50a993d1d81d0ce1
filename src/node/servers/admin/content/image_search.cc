#include "src/node/servers/admin/content/image_search.h"

#include "src/base/text.h"
#include "src/core/digest_name.h"
#include "src/node/metadata/aliases.h"
#include "storage/backend/pod_names.h"

namespace kraken::admin {
namespace {

net::Task<std::set<Repository>> repositories_using(metadata::Client& client, Digest digest) {
  std::set<Repository> all;
  for (Repository last;;) {
    KR_CO_TRY(const auto users, co_await client.blobs.get_users(digest, last));
    for (const auto& user : users) all.insert(user.repository);
    if (users.size() < metadata::state::kBlobUsersMax || users.back().repository == last) co_return all;
    last = users.back().repository;
  }
}

}  // namespace

bool ImageSearch::Name::matches(const Repository& repository) const {
  const std::string& name = repository.str();
  return name.contains(part) || name == stored || backend::pod_name(name).contains(part);
}

net::Task<ImageSearch> ImageSearch::of(metadata::Client& client, StoredNames stored_names, std::string text) {
  const auto name_of = [&](std::string_view typed) {
    const std::string part = lower_case(typed);
    return Name{part, stored_names ? stored_names(part) : part};
  };
  ImageSearch search;
  search.client_ = &client;
  search.whole_ = name_of(text);
  text = without_pinned_tag(text);
  const std::size_t at = text.find('@');
  const std::string last = at == std::string::npos ? text : text.substr(at + 1);
  if (const auto digest = DigestName::parse(last.contains(':') ? last : "sha256:" + last)) {
    search.before_reference_ = name_of(at == std::string::npos ? "" : text.substr(0, at));
    search.reference_ = digest->str();
    const auto content = co_await metadata::content_of(client, *digest);
    if (!content && content.error().code == Code::kNotFound) co_return search;
    KR_CO_TRY(search.digest_, content);
    KR_CO_TRY(search.users_, co_await repositories_using(client, search.digest_));
  } else if (const std::size_t colon = text.rfind(':'); colon != std::string::npos && at == std::string::npos) {
    search.before_reference_ = name_of(text.substr(0, colon));
    search.reference_ = text.substr(colon + 1);
    if (const auto tag = TagName::parse(search.reference_)) search.tag_ = *tag;
  }
  co_return search;
}

bool ImageSearch::may_find(const Repository& repository) const {
  return (tag_ || users_.contains(repository)) && before_reference_.matches(repository);
}

net::Task<bool> ImageSearch::find(Repository repository) const {
  if (tag_) {
    KR_CO_TRY(const auto tag, co_await client_->tags.get(std::move(repository), *tag_));
    co_return tag.row.has_value();
  }
  KR_CO_TRY(const auto manifest, co_await client_->manifests.get(std::move(repository), digest_));
  co_return manifest.row.has_value();
}

}  // namespace kraken::admin
