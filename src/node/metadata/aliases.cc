#include "src/node/metadata/aliases.h"

#include <algorithm>

#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

net::Task<std::optional<Digest>> read_alias(Client& client, Digest key, Read read) {
  state::GetAlias question{key};
  KR_CO_TRY(const auto answer, co_await metadata::ask(client, client.shards().of(key), std::move(question), read));
  co_return answer.row ? std::optional(answer.row->content) : std::nullopt;
}

}  // namespace

net::Task<Digest> content_of(Client& client, DigestName name) {
  if (const auto digest = name.sha256()) co_return *digest;
  // What some replica shows is right for ever.
  const auto near = co_await read_alias(client, name.key(), Read::kLocal);
  if (near && *near) co_return **near;
  KR_CO_TRY(const auto found, co_await read_alias(client, name.key(), Read::kLinearizable));
  if (found) co_return *found;
  co_return fail(Code::kNotFound, "no content has the digest {}", name);
}

net::Task<> put_alias(Client& client, DigestName name, Digest content) {
  state::PutAlias command{name.key(), content, std::nullopt};
  KR_CO_TRY(const auto outcome, co_await client.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, name.str()));
  co_return Result<>{};
}

DigestName written_as(const Digest& digest, const std::vector<Descriptor>& references) {
  const auto found = std::ranges::find(references, digest, &Descriptor::digest);
  return found != references.end() && found->sha512 ? *found->sha512 : DigestName(digest);
}

net::Task<> name_pushed(Client& client, Repository repository, Digest manifest, std::vector<TagName> tags,
                        DigestName name) {
  state::PutAlias command{name.key(), manifest, state::NamedPush{std::move(repository), std::move(tags), name.str()}};
  KR_CO_TRY(const auto outcome, co_await client.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, name.str()));
  co_return Result<>{};
}

}  // namespace kraken::metadata
