#include "src/node/metadata/undelete.h"

#include <algorithm>

#include "src/node/metadata/aliases.h"
#include "src/node/metadata/catalog.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/image.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::metadata {
namespace {

using state::DeletedTag;

net::Task<std::vector<DeletedTag>> all_deleted(Client& client, Repository repository) {
  std::vector<DeletedTag> found;
  const ShardId shard = client.shards().of(repository);
  const Pages pages(client, shard, state::ListDeletedTags{std::move(repository), {}, {}}, Read::kLinearizable);
  KR_CO_CHECK(co_await for_each_row(pages, [&](DeletedTag& tag) { found.push_back(std::move(tag)); }));
  co_return found;
}

/// Makes the tags and referrer lists answer with the manifest's SHA-512, if it was ever pushed by that.
net::Task<> restore_name(Client& client, ManifestReader read, ManifestPush push) {
  KR_CO_TRY(std::string text, co_await read(push.repository, push.manifest));
  KR_CO_TRY(const auto names, co_await sha512_names(client, std::move(text), push.media_type));
  if (!names.contains(push.manifest)) co_return Result<>();
  co_return co_await name_pushed(client, push.repository, push.manifest, push.tags, names.at(push.manifest));
}

net::Task<ManifestPush> push_again(Client& client, ManifestReader read, Repository repository, Digest digest) {
  KR_CO_CHECK(check_writable(client, repository));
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

/// Whether the tag was deleted together with that manifest or later. Replicated deletes arrive in any order, so their
/// original times decide.
net::Task<bool> deleted_since(Client& client, Repository repository, DeletedTag tag, ManifestRow tombstone) {
  const state::GetTagVersion question{repository, tag.tag};
  KR_CO_TRY(const auto found, co_await ask(client, client.shards().of(repository), question, Read::kLinearizable));
  if (!found.version || found.version->revision != tag.row.revision || tombstone.provenance.time_ms == 0)
    co_return tag.row.revision >= tombstone.revision;
  co_return found.version->version.push.time_ms >= tombstone.provenance.time_ms;
}

/// Restores the attachments that were deleted after their image.
net::Task<> restore_attachments(Client& client, ManifestReader read, Repository repository, Digest image,
                                ManifestRow tombstone, std::string actor) {
  KR_CO_TRY(const ImageParts parts, co_await parts_of(client, repository, image));
  KR_CO_TRY(const auto tags, co_await all_deleted(client, repository));
  std::vector<std::variant<TagName, Digest>> attachments;
  for (const auto& part : parts.manifests) {
    for (const DeletedTag& tag : tags) {
      if (subject_of(tag.tag.str()) != part.digest) continue;
      KR_CO_TRY(const bool is_later, co_await deleted_since(client, repository, tag, tombstone));
      if (is_later) attachments.emplace_back(tag.tag);
    }
    const state::ListDeletedReferrers question{repository, part.digest, tombstone.provenance.time_ms, std::nullopt};
    for (Pages pages(client, client.shards().of(repository), question, Read::kLinearizable); pages.has_next();) {
      KR_CO_TRY(const auto page, co_await pages.next());
      attachments.insert(attachments.end(), page.manifests.begin(), page.manifests.end());
    }
  }
  for (const auto& attachment : attachments) {
    const auto restored = co_await undelete(client, read, repository, attachment, actor);
    if (!restored && restored.error().code != Code::kConflict) co_return std::unexpected(restored.error());
  }
  co_return Result<>();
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
                              std::variant<TagName, Digest> what, std::string actor) {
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
  }
  KR_CO_TRY(const auto before, co_await client.get_manifest(repository, back.manifest));
  if (tag == nullptr) {
    KR_CO_TRY(const auto known, co_await all_deleted(client, repository));
    for (const DeletedTag& one : known) {
      if (one.row.digest != back.manifest) continue;
      bool belongs = one.row.with_manifest;
      if (!belongs && before.tombstone) {
        KR_CO_TRY(belongs, co_await deleted_since(client, repository, one, *before.tombstone));
      }
      if (belongs) tags.push_back(one.tag);
    }
  }
  KR_CO_TRY(ManifestPush push, co_await push_again(client, read, repository, back.manifest));
  push.request = {.actor = actor, .action = TagAction::kUndelete};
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
  push.tags = back.tags;
  KR_CO_CHECK(co_await restore_name(client, read, push));
  if (before.tombstone && before.tombstone->provenance.time_ms != 0)
    KR_CO_CHECK(co_await restore_attachments(client, read, repository, back.manifest, *before.tombstone, actor));
  co_return back;
}

net::Task<TagWritten> assign_tag(Client& client, ManifestReader read, TagAssignment assignment) {
  const Repository& repository = assignment.name.repository;
  KR_CO_TRY(const auto before, co_await client.get_manifest(repository, assignment.manifest));
  KR_CO_TRY(ManifestPush push, co_await push_again(client, read, repository, assignment.manifest));
  push.tags = {assignment.name.tag};
  push.expect = assignment.expect;
  push.keep = assignment.keep;
  push.request = std::move(assignment.request);
  KR_CO_TRY(const auto pushed, co_await put(client, push, read));
  if (pushed.what != ManifestPushed::What::kStored) co_return TagWritten{false, pushed.tag};
  KR_CO_CHECK(co_await restore_name(client, read, push));
  if (before.tombstone && before.tombstone->provenance.time_ms != 0)
    KR_CO_CHECK(
        co_await restore_attachments(client, read, repository, push.manifest, *before.tombstone, push.request.actor));
  co_return TagWritten{true, pushed.tag};
}

}  // namespace kraken::metadata
