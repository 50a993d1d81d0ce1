#include "src/node/metadata/image.h"

#include <deque>
#include <set>

#include "src/node/metadata/aliases.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/pages.h"

namespace kraken::metadata {

std::optional<Digest> subject_of(std::string_view tag) {
  if (!names_subject(tag)) return std::nullopt;
  const auto digest = Digest::from_hex(tag.substr(tag.find('-') + 1, 64));
  return digest ? std::optional(*digest) : std::nullopt;
}

net::Task<ImageParts> known_parts_of(Client& client, Repository repository, Digest root, FindManifest find_listed) {
  ImageParts parts;
  std::set<Digest> seen{root};
  // Each with whether an imported index lists it. Only those can still be missing from the catalog.
  for (std::deque<std::pair<Digest, bool>> open{{root, false}}; !open.empty(); open.pop_front()) {
    const auto [digest, is_lazy] = open.front();
    auto lookup = is_lazy && find_listed ? find_listed(digest) : client.manifests.get(repository, digest);
    KR_CO_TRY(auto found, co_await std::move(lookup));
    if (!found.row || found.row->opaque()) {
      if (found.row || digest != root) parts.blobs.push_back(digest);
      if (!found.row && is_lazy) parts.absent.push_back(digest);
      continue;
    }
    for (const Digest& reference : found.row->references) {
      if (!seen.insert(reference).second) continue;
      if (Manifest::is_index_type(found.row->media_type)) {
        open.emplace_back(reference, found.row->push.is_import());
      } else {
        parts.blobs.push_back(reference);
      }
    }
    parts.manifests.push_back({digest, *std::move(found.row)});
  }
  co_return parts;
}

net::Task<std::vector<Digest>> referrers_of(Client& client, Repository repository, DigestName subject) {
  std::vector<Digest> found;
  const Pages pages(client, client.shards().of(repository), state::ListReferrers{repository, subject.key(), {}},
                    Read::kLinearizable);
  KR_CO_CHECK(co_await for_each_row(pages, [&](const auto& referrer) { found.push_back(referrer.manifest); }));
  co_return found;
}

net::Task<std::vector<state::NamedTag>> attached_tags(Client& client, Repository repository, Digest subject) {
  return tags_of(client, std::move(repository), "sha256-" + subject.hex());
}

net::Task<std::vector<state::NamedTag>> tags_of(Client& client, Repository repository, std::string prefix) {
  const std::uint32_t limit = prefix.empty() ? state::kPageMax : 16;
  std::vector<state::NamedTag> found;
  const std::string before_first = prefix.substr(0, prefix.empty() ? 0 : prefix.size() - 1);
  for (auto pages = tag_pages(client, repository, limit, before_first); pages.has_next();) {
    KR_CO_TRY(auto page, co_await pages.next());
    for (state::NamedTag& tag : page.tags) {
      if (tag.tag.str().starts_with(prefix)) {
        found.push_back(std::move(tag));
      } else if (tag.tag.str() > prefix) {
        co_return found;
      }
    }
  }
  co_return found;
}

net::Task<Sha512Names> sha512_names(Client& client, std::string text, std::string media_type) {
  KR_CO_TRY(const auto manifest, Manifest::parse(text, media_type));
  std::vector<DigestName> candidates{DigestName::sha512_of(text)};
  for (const Descriptor& reference : manifest.references)
    if (reference.sha512) candidates.push_back(*reference.sha512);

  Sha512Names names;
  for (const DigestName& name : candidates) {
    const auto content = co_await content_of(client, name);
    if (!content && content.error().code != Code::kNotFound) co_return std::unexpected(content.error());
    if (content) names.emplace(*content, name);
  }
  co_return names;
}

net::Task<std::vector<state::ShareRow>> shares_of(Client& client, Repository repository, std::vector<Digest> digests) {
  std::vector<state::ShareRow> shares;
  for (auto next = digests.begin(); next != digests.end();) {
    const auto end = std::ranges::next(next, state::kPageMax, digests.end());
    const state::GetShares query{repository, {std::exchange(next, end), end}};
    KR_CO_TRY(const auto page, co_await ask(client, client.shards().of(repository), query, Read::kLinearizable));
    shares.append_range(page.shares);
  }
  co_return shares;
}

Digest checksum_of(const std::vector<state::NamedTag>& tags) {
  std::string text;
  for (const auto& [tag, row] : tags) text += tag.str() + "@" + row.digest.str() + " ";
  return Digest::of(text);
}

}  // namespace kraken::metadata
