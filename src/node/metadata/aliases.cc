#include "src/node/metadata/aliases.h"

#include <algorithm>
#include <set>

#include "src/net/parallel.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/client_ask.h"

namespace kraken::metadata {
namespace {

// Names of one manifest that are asked for at once.
constexpr std::size_t kAtOnce = 64;

net::Task<std::optional<Digest>> ask(Client& client, Digest key, Read read) {
  state::GetAlias question{key};
  KR_CO_TRY(const auto answer, co_await metadata::ask(client, client.shards().of(key), std::move(question), read));
  co_return answer.row ? std::optional(answer.row->content) : std::nullopt;
}

/// With `unknown`, whatever else is not there: a client that is told of all can push all.
net::Task<std::vector<DigestName>> with_others(Client& client, const std::vector<Descriptor>& references,
                                               std::vector<DigestName> unknown) {
  std::vector<DigestName> names;
  std::vector<net::Task<BlobFound>> questions;
  for (const Descriptor& reference : references) {
    const DigestName name = reference.sha512.value_or(reference.digest);
    if (std::ranges::find(unknown, name) != unknown.end()) continue;
    names.push_back(name);
    questions.push_back(client.get_blob(reference.digest));
  }
  const auto found = co_await net::parallel(std::move(questions), kAtOnce);
  for (std::size_t i = 0; i < found.size(); ++i) {
    if (!found[i]) co_return std::unexpected(found[i].error());
    if (!found[i]->readable()) unknown.push_back(names[i]);
  }
  co_return unknown;
}

}  // namespace

net::Task<Digest> content_of(Client& client, DigestName name) {
  if (const auto digest = name.sha256()) co_return *digest;
  // What some replica shows is right for ever.
  const auto near = co_await ask(client, name.key(), Read::kLocal);
  if (near && *near) co_return **near;
  KR_CO_TRY(const auto found, co_await ask(client, name.key(), Read::kLinearizable));
  if (found) co_return *found;
  co_return fail(Code::kNotFound, "no content has the digest {}", name.str());
}

net::Task<> put_alias(Client& client, DigestName name, Digest content) {
  state::PutAlias command{name.key(), content, std::nullopt};
  KR_CO_TRY(const auto outcome, co_await client.propose(command));
  if (!outcome.done()) co_return std::unexpected(state::error_of(outcome, name.str()));
  co_return Result<>{};
}

net::Task<std::vector<DigestName>> translate(Client& client, Repository repository,
                                             std::vector<Descriptor>& references) {
  std::vector<Descriptor*> named;
  std::vector<net::Task<Digest>> questions;
  for (Descriptor& reference : references) {
    if (!reference.sha512) continue;
    named.push_back(&reference);
    questions.push_back(find_content(client, *reference.sha512));
  }
  std::vector<DigestName> missing;
  if (named.empty()) co_return missing;
  const auto& sparse = client.options().sparse_indexes;
  const bool may_lack = sparse && sparse(repository);
  const auto answers = co_await net::parallel(std::move(questions), kAtOnce);
  std::set<DigestName> left_out;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (answers[i]) {
      named[i]->digest = *answers[i];
    } else if (answers[i].error().code == Code::kNotFound && may_lack && named[i]->is_child()) {
      left_out.insert(*named[i]->sha512);
    } else if (answers[i].error().code == Code::kNotFound) {
      missing.push_back(*named[i]->sha512);
    } else {
      co_return std::unexpected(answers[i].error());
    }
  }
  std::erase_if(references, [&](const Descriptor& one) { return one.sha512 && left_out.contains(*one.sha512); });
  if (!missing.empty()) co_return co_await with_others(client, references, std::move(missing));
  std::set<Digest> seen;
  std::erase_if(references, [&](const Descriptor& reference) { return !seen.insert(reference.digest).second; });
  co_return missing;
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
