#include "src/metadata/undelete.h"

#include <algorithm>

#include "src/metadata/aliases.h"
#include "src/metadata/client_ask.h"
#include "src/metadata/state/mutants.h"

namespace kraken::metadata {
namespace {

using state::DeletedTag;

net::Task<std::vector<DeletedTag>> all_deleted(Client& client, Repository repository) {
  std::vector<DeletedTag> found;
  const ShardId shard = client.shards().of(repository);
  for (state::ListDeletedTags question{.repository = std::move(repository), .only = {}, .after = {}};;) {
    KR_CO_TRY(const auto page, co_await ask(client, shard, question, Read::kLinearizable));
    found.insert(found.end(), page.tags.begin(), page.tags.end());
    if (!page.more) co_return found;
    question.after = found.back().tag.str();
  }
}

/// As it was pushed; but for its name, where that was a SHA-512.
net::Task<ManifestPush> push_again(Client& client, ManifestReader read, Repository repository, Digest digest) {
  auto reading = read_manifest(client, std::move(read), repository, digest);
  const auto body = co_await std::move(reading);
  if (!body && body.error().code == Code::kNotFound)
    co_return fail(Code::kNotFound, "manifest {} has been garbage-collected; push it again", digest.str());
  if (!body) co_return std::unexpected(body.error());
  KR_CO_TRY(auto manifest, Manifest::parse(*body, ""));
  KR_CO_TRY(const auto unknown, co_await translate(client, repository, manifest.references));
  if (!unknown.empty())
    co_return fail(Code::kNotFound, "referenced manifest {} has been garbage-collected; push it again",
                   unknown.front().str());
  co_return push_of(std::move(repository), digest, body->size(), std::move(manifest));
}

net::Task<ManifestPushed> put(Client& client, ManifestPush push, ManifestReader read) {
  KR_CO_TRY(auto pushed, co_await push_manifest(client, std::move(push), std::move(read)));
  if (pushed.what != ManifestPushed::What::kMissing) co_return pushed;
  co_return fail(Code::kNotFound, "referenced blob {} has been garbage-collected; push the image again",
                 pushed.missing.front().str());
}

}  // namespace

net::Task<std::vector<DeletedTag>> deleted_tags(Client& client, Repository repository) {
  KR_CO_TRY(auto found, co_await all_deleted(client, repository));
  std::vector<DeletedTag> gone;
  for (DeletedTag& one : found) {
    KR_CO_TRY(const auto now, co_await client.get_tag(repository, one.tag));
    if (!now.row) gone.push_back(std::move(one));
  }
  co_return gone;
}

net::Task<Undeleted> undelete(Client& client, ManifestReader read, Repository repository,
                              std::variant<TagName, Digest> what) {
  Undeleted back;
  std::vector<TagName> tags;
  const auto* tag = std::get_if<TagName>(&what);
  if (tag != nullptr) {
    const state::ListDeletedTags question{.repository = repository, .only = *tag, .after = {}};
    KR_CO_TRY(const auto known, co_await ask(client, client.shards().of(repository), question, Read::kLinearizable));
    if (known.tags.empty())
      co_return fail(Code::kNotFound, "tag {}:{} has no recent deletion to undo", repository.str(), tag->str());
    back.manifest = known.tags.front().row.digest;
    tags.push_back(*tag);
  } else {
    back.manifest = std::get<Digest>(what);
    KR_CO_TRY(const auto known, co_await all_deleted(client, repository));
    for (const DeletedTag& one : known)
      if (one.row.digest == back.manifest && one.row.with_manifest) tags.push_back(one.tag);
  }

  KR_CO_TRY(ManifestPush push, co_await push_again(client, read, repository, back.manifest));
  push.expect = state::mutant(state::Mutant::kUndeleteMovesTags) ? Expectation::any() : Expectation::absent();
  // By itself first, so that a tag that was taken since does not keep the manifest away.
  if (tag == nullptr) KR_CO_CHECK(co_await put(client, push, read));
  for (const TagName& one : tags) {
    push.tags = {one};
    KR_CO_TRY(const auto pushed, co_await put(client, push, read));
    if (pushed.what == ManifestPushed::What::kStored) {
      back.tags.push_back(one);
    } else if (tag != nullptr) {
      co_return fail(Code::kConflict, "tag {}:{} was pushed again after its deletion and now references {}",
                     repository.str(), one.str(), pushed.tag ? pushed.tag->digest.str() : "another manifest");
    }
  }
  co_return back;
}

}  // namespace kraken::metadata
