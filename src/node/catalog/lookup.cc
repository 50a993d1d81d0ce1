#include "src/node/catalog/lookup.h"

#include <algorithm>
#include <set>

#include "src/net/parallel.h"
#include "src/node/catalog/backends/backend_importer.h"
#include "src/node/metadata/aliases.h"
#include "src/node/metadata/lost.h"

namespace kraken::catalog {
namespace {

// Names of one manifest that are asked for at once.
constexpr std::size_t kLookupsAtOnce = 64;

/// Adds to `unknown` the other references that the cluster lacks, so that the client can push all at once.
net::Task<std::vector<DigestName>> with_others(Catalog& catalog, const std::vector<Descriptor>& references,
                                               std::vector<DigestName> unknown) {
  std::vector<DigestName> names;
  std::vector<net::Task<metadata::BlobFound>> questions;
  for (const Descriptor& reference : references) {
    const DigestName name = reference.sha512.value_or(reference.digest);
    if (std::ranges::contains(unknown, name)) continue;
    names.push_back(name);
    questions.push_back(catalog.metadata().blobs.get(reference.digest));
  }
  const auto found = co_await net::parallel(std::move(questions), kLookupsAtOnce);
  for (std::size_t i = 0; i < found.size(); ++i) {
    if (!found[i]) co_return std::unexpected(found[i].error());
    if (!found[i]->readable()) unknown.push_back(names[i]);
  }
  co_return unknown;
}

}  // namespace

net::Task<TagFound> find_tag(Catalog& catalog, Repository repository, TagName tag, Intent intent) {
  KR_CO_TRY(TagFound found, co_await catalog.metadata().tags.get(repository, tag));
  co_return co_await follow_backend(catalog, std::move(repository), std::move(tag), std::move(found), intent);
}

net::Task<TagFound> follow_backend(Catalog& catalog, Repository repository, TagName tag, TagFound found,
                                   Intent intent) {
  if (!catalog.has_backends() || found.tombstone) co_return found;
  if (found.row && (intent == Intent::kChange || !found.row->provenance.is_imported())) co_return found;
  // A loaded image came with all its signatures, and its upstream may be out of reach.
  if (const auto subject = metadata::subject_of(tag.str()); subject && !found.row) {
    const auto image = co_await catalog.metadata().manifests.get(repository, *subject, Read::kLocal);
    if (image && image->row && image->row->provenance.is_loaded()) co_return found;
  }
  co_return co_await catalog.importer()->tag(std::move(repository), std::move(tag), std::move(found), intent);
}

net::Task<ManifestFound> find_manifest(Catalog& catalog, Repository repository, Digest digest, Intent intent,
                                       bool is_listed) {
  KR_CO_TRY(ManifestFound found, co_await catalog.metadata().manifests.get(repository, digest));
  if (found.row || found.tombstone) co_return found;
  co_return co_await find_in_backend(catalog, std::move(repository), digest, intent, is_listed);
}

net::Task<ManifestFound> find_in_backend(Catalog& catalog, Repository repository, Digest digest, Intent intent,
                                         bool is_listed) {
  ManifestFound found;
  BackendImporter* const importer = catalog.importer();
  if (importer == nullptr) co_return found;
  auto row = co_await importer->manifest(std::move(repository), digest, intent, is_listed);
  if (!row && row.error().code == Code::kNotFound) co_return found;
  KR_CO_TRY(found.row, std::move(row));
  co_return found;
}

net::Task<Digest> find_content(Catalog& catalog, DigestName name) {
  auto content = co_await metadata::content_of(catalog.metadata(), name);
  BackendImporter* const importer = catalog.importer();
  if (content || content.error().code != Code::kNotFound || importer == nullptr) co_return content;
  co_return co_await importer->alias(std::move(name));
}

net::Task<std::vector<DigestName>> translate(Catalog& catalog, Repository repository,
                                             std::vector<Descriptor>& references) {
  std::vector<Descriptor*> named;
  std::vector<net::Task<Digest>> questions;
  for (Descriptor& reference : references) {
    if (!reference.sha512) continue;
    named.push_back(&reference);
    questions.push_back(find_content(catalog, *reference.sha512));
  }
  std::vector<DigestName> missing;
  if (named.empty()) co_return missing;
  const bool may_lack = catalog.allows_sparse_indexes(repository);
  const auto answers = co_await net::parallel(std::move(questions), kLookupsAtOnce);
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
  if (!missing.empty()) co_return co_await with_others(catalog, references, std::move(missing));
  std::set<Digest> seen;
  std::erase_if(references, [&](const Descriptor& reference) { return !seen.insert(reference.digest).second; });
  co_return missing;
}

net::Task<metadata::ImageParts> parts_of(Catalog& catalog, Repository repository, Digest root) {
  const auto find_listed = [&catalog, repository](Digest digest) {
    return find_manifest(catalog, repository, digest, Intent::kChange, true);
  };
  return metadata::known_parts_of(catalog.metadata(), std::move(repository), root, find_listed);
}

net::Task<> prepare_tag_change(Catalog& catalog, Repository repository, TagName tag) {
  if (catalog.has_backends())
    KR_CO_CHECK(co_await find_tag(catalog, std::move(repository), std::move(tag), Intent::kChange));
  co_return Result<>();
}

net::Task<> prepare_manifest_delete(Catalog& catalog, Repository repository, Digest digest) {
  if (!catalog.has_backends()) co_return Result<>();
  KR_CO_TRY(const auto found, co_await find_manifest(catalog, repository, digest, Intent::kChange));
  if (!found.row) co_return Result<>();
  const bool may_be_protected = found.row->push.is_import() && catalog.protection(repository, std::nullopt).from_delete;
  constexpr int kWaitsMax = 5;  // for one running import; together about as long as a protected push waits
  for (int waits = 1;; ++waits) {
    const auto imported = co_await import_tags(catalog, repository);
    if (imported || !may_be_protected) co_return Result<>();
    if (imported.error().code != Code::kPending || waits == kWaitsMax)
      co_return fail(Code::kUnavailable, "cannot check for protected tags: {}", imported.error().detail);
  }
}

net::Task<> import_tags(Catalog& catalog, Repository repository) {
  if (BackendImporter* const importer = catalog.importer()) co_return co_await importer->tags(std::move(repository));
  co_return Result<>();
}

net::Task<> import_repository(Catalog& catalog, Repository repository) {
  KR_CO_CHECK(co_await import_tags(catalog, repository));
  if (BackendImporter* const importer = catalog.importer())
    co_return co_await importer->manifests(std::move(repository));
  co_return Result<>();
}

net::Task<> import_attachments(Catalog& catalog, Repository repository, DigestName subject) {
  KR_CO_CHECK(co_await import_tags(catalog, repository));
  if (BackendImporter* const importer = catalog.importer())
    KR_CO_CHECK(co_await importer->referrers(std::move(repository), std::move(subject)));
  co_return Result<>();
}

net::Task<> import_stored_parts(Catalog& catalog, Repository repository, ManifestRow index) {
  if (!Manifest::is_index_type(index.media_type)) co_return Result<>();
  for (const Digest& part : index.references) {
    KR_CO_TRY(const auto stored, co_await catalog.metadata().blobs.get(part, false, Read::kLocal));
    if (stored.readable() && !metadata::is_lost(*stored.row))
      KR_CO_CHECK(co_await find_manifest(catalog, repository, part, Intent::kChange, true));
  }
  co_return Result<>();
}

}  // namespace kraken::catalog
