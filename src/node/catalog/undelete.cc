#include "src/node/catalog/undelete.h"

#include "src/node/catalog/lookup.h"
#include "src/node/catalog/manifest_push.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/metadata/deleted_tags.h"
#include "src/node/metadata/pages.h"
#include "src/node/metadata/state/mutants.h"

namespace kraken::catalog {
namespace {

using state::DeletedTag;

/// Makes the tags and referrer lists answer with the manifest's SHA-512, if it was ever pushed by that.
net::Task<> restore_name(Catalog& catalog, ManifestPush push) {
  KR_CO_TRY(std::string text, co_await catalog.read_body(push.repository, push.manifest));
  KR_CO_TRY(const auto names, co_await metadata::sha512_names(catalog.metadata(), std::move(text), push.media_type));
  if (!names.contains(push.manifest)) co_return Result<>();
  co_return co_await metadata::name_pushed(catalog.metadata(), push.repository, push.manifest, push.tags,
                                           names.at(push.manifest));
}

net::Task<ManifestPush> push_again(Catalog& catalog, Repository repository, Digest digest) {
  KR_CO_CHECK(catalog.check_writable(repository));
  const auto body = co_await read_manifest(catalog, repository, digest);
  if (!body && body.error().code == Code::kNotFound)
    co_return fail(Code::kNotFound, "manifest {} has been garbage-collected; push it again", digest);
  if (!body) co_return std::unexpected(body.error());
  KR_CO_TRY(auto manifest, Manifest::parse(*body, ""));
  KR_CO_TRY(const auto unknown, co_await translate(catalog, repository, manifest.references));
  if (!unknown.empty())
    co_return fail(Code::kNotFound, "referenced manifest {} has been garbage-collected; push it again",
                   unknown.front().str());
  ManifestPush push = push_of(std::move(repository), digest, body->size(), std::move(manifest));
  push.skips_write_through = true;
  co_return push;
}

net::Task<Written> put_whole(Catalog& catalog, ManifestPush push) {
  KR_CO_TRY(auto pushed, co_await catalog.put(std::move(push)));
  if (pushed.what != Written::What::kReferencesMissing) co_return pushed;
  co_return fail(Code::kNotFound, "referenced blob {} has been garbage-collected; push the image again",
                 pushed.missing.front().str());
}

/// Whether the tag was deleted together with that manifest or later. Replicated deletes arrive in any order, so their
/// original times decide.
net::Task<bool> deleted_since(Catalog& catalog, Repository repository, DeletedTag tag, ManifestRow tombstone) {
  const state::GetTagVersion question{repository, tag.tag};
  KR_CO_TRY(const auto found, co_await metadata::ask(catalog.metadata(), catalog.metadata().shards().of(repository),
                                                     question, Read::kLinearizable));
  if (!found.version || found.version->revision != tag.row.revision || tombstone.provenance.time_ms == 0)
    co_return tag.row.revision >= tombstone.revision;
  co_return found.version->version.push.time_ms >= tombstone.provenance.time_ms;
}

/// Restores the attachments that were deleted after their image.
net::Task<> restore_attachments(Catalog& catalog, Repository repository, Digest image, ManifestRow tombstone,
                                std::string actor) {
  metadata::Client& client = catalog.metadata();
  KR_CO_TRY(const auto parts, co_await parts_of(catalog, repository, image));
  KR_CO_TRY(const auto tags, co_await metadata::tag_deletions(client, repository));
  std::vector<std::variant<TagName, Digest>> attachments;
  for (const auto& part : parts.manifests) {
    for (const DeletedTag& tag : tags) {
      if (metadata::subject_of(tag.tag.str()) != part.digest) continue;
      KR_CO_TRY(const bool is_later, co_await deleted_since(catalog, repository, tag, tombstone));
      if (is_later) attachments.emplace_back(tag.tag);
    }
    const state::ListDeletedReferrers question{repository, part.digest, tombstone.provenance.time_ms, std::nullopt};
    metadata::Pages pages(client, client.shards().of(repository), question, Read::kLinearizable);
    while (pages.has_next()) {
      KR_CO_TRY(const auto page, co_await pages.next());
      attachments.append_range(page.manifests);
    }
  }
  for (const auto& attachment : attachments) {
    const auto restored = co_await undelete(catalog, repository, attachment, actor);
    if (!restored && restored.error().code != Code::kConflict) co_return std::unexpected(restored.error());
  }
  co_return Result<>();
}

}  // namespace

net::Task<Undeleted> undelete(Catalog& catalog, Repository repository, std::variant<TagName, Digest> what,
                              std::string actor) {
  metadata::Client& client = catalog.metadata();
  Undeleted back;
  std::vector<TagName> tags;
  const auto* tag = std::get_if<TagName>(&what);
  if (tag != nullptr) {
    const state::ListDeletedTags question{.repository = repository, .only = *tag, .after = {}};
    KR_CO_TRY(const auto known,
              co_await metadata::ask(client, client.shards().of(repository), question, Read::kLinearizable));
    if (known.tags.empty())
      co_return fail(Code::kNotFound, "tag {}:{} has no recent deletion to undo", repository, *tag);
    back.manifest = known.tags.front().row.digest;
    tags.push_back(*tag);
  } else {
    back.manifest = std::get<Digest>(what);
  }
  KR_CO_TRY(const auto before, co_await client.manifests.get(repository, back.manifest));
  if (tag == nullptr) {
    KR_CO_TRY(const auto known, co_await metadata::tag_deletions(client, repository));
    for (const DeletedTag& one : known) {
      if (one.row.digest != back.manifest) continue;
      bool belongs = one.row.with_manifest;
      if (!belongs && before.tombstone) {
        KR_CO_TRY(belongs, co_await deleted_since(catalog, repository, one, *before.tombstone));
      }
      if (belongs) tags.push_back(one.tag);
    }
  }
  KR_CO_TRY(ManifestPush push, co_await push_again(catalog, repository, back.manifest));
  push.request = {.actor = actor, .action = TagAction::kUndelete};
  push.expect = state::mutant(state::Mutant::kUndeleteMovesTags) ? Expectation::any() : Expectation::absent();
  // By itself first, so that a tag that was taken since does not keep the manifest away.
  if (tag == nullptr) KR_CO_CHECK(co_await put_whole(catalog, push));
  for (const TagName& one : tags) {
    push.tags = {one};
    KR_CO_TRY(const auto pushed, co_await put_whole(catalog, push));
    if (pushed.what == Written::What::kStored) {
      back.tags.push_back(one);
    } else if (tag != nullptr) {
      co_return fail(Code::kConflict, "tag {}:{} was pushed again after its deletion and now references {}", repository,
                     one.str(), pushed.tag ? pushed.tag->digest.str() : "another manifest");
    }
  }
  push.tags = back.tags;
  KR_CO_CHECK(co_await restore_name(catalog, push));
  if (before.tombstone && before.tombstone->provenance.time_ms != 0)
    KR_CO_CHECK(co_await restore_attachments(catalog, repository, back.manifest, *before.tombstone, actor));
  co_return back;
}

net::Task<Written> assign_tag(Catalog& catalog, TagAssignment assignment) {
  const Repository& repository = assignment.name.repository;
  KR_CO_TRY(const auto before, co_await catalog.metadata().manifests.get(repository, assignment.manifest));
  KR_CO_TRY(ManifestPush push, co_await push_again(catalog, repository, assignment.manifest));
  push.tags = {assignment.name.tag};
  push.precondition = std::move(assignment.precondition);
  push.expect = assignment.expect;
  push.keep = assignment.keep;
  push.request = std::move(assignment.request);
  KR_CO_TRY(Written written, co_await put_whole(catalog, push));
  if (written.lost()) co_return written;
  KR_CO_CHECK(co_await restore_name(catalog, push));
  if (before.tombstone && before.tombstone->provenance.time_ms != 0)
    KR_CO_CHECK(
        co_await restore_attachments(catalog, repository, push.manifest, *before.tombstone, push.request.actor));
  // The wait comes last, so that a failing backend does not keep the attachments from being restored.
  KR_CO_TRY(written.warning, co_await catalog.await_backend(push));
  co_return written;
}

}  // namespace kraken::catalog
