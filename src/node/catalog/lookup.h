#pragma once
// Linearizable lookups that give the same answer wherever content came from (docs/design/content-model.md). Content
// that only a backend has is imported on first use, and from then on has ordinary rows. Threads: any loop. The catalog
// outlives each call.

#include "src/node/catalog/catalog.h"
#include "src/node/metadata/image.h"

namespace kraken::catalog {

enum class Intent : std::uint8_t {
  kRead,    // may use an answer within its backend's period, and may return a row (revision 0) before it is committed
  kChange,  // asks the backend, and waits for the row
};

net::Task<TagFound> find_tag(Catalog& catalog, Repository repository, TagName tag, Intent intent = Intent::kRead);
/// The second half of `find_tag`, for a caller that has read the row.
net::Task<TagFound> follow_backend(Catalog& catalog, Repository repository, TagName tag, TagFound found,
                                   Intent intent = Intent::kRead);
/// `is_listed` says that a tag or a list of referrers in the repository points to the manifest, which proves that it
/// belongs there.
net::Task<ManifestFound> find_manifest(Catalog& catalog, Repository repository, Digest digest,
                                       Intent intent = Intent::kRead, bool is_listed = false);
/// The second half of `find_manifest`, for a caller that has found neither a row nor a tombstone.
net::Task<ManifestFound> find_in_backend(Catalog& catalog, Repository repository, Digest digest, Intent intent,
                                         bool is_listed);
/// Returns the SHA-256 that a name stands for. kNotFound.
net::Task<Digest> find_content(Catalog& catalog, DigestName name);
/// Gives each reference that is named by SHA-512 its SHA-256, and removes duplicates. If a name is unknown, it returns
/// all references that the cluster lacks. Unknown images of a sparse index are left out instead.
net::Task<std::vector<DigestName>> translate(Catalog& catalog, Repository repository,
                                             std::vector<Descriptor>& references);
/// The result is empty if the repository lacks `root`.
net::Task<metadata::ImageParts> parts_of(Catalog& catalog, Repository repository, Digest root);

/// Precedes a command whose effect depends on the tag's current value.
net::Task<> prepare_tag_change(Catalog& catalog, Repository repository, TagName tag);
/// Imports the manifest and the tags that may point to it. An outage is an error only if the manifest is unknown, or
/// was imported and may have a protected tag.
net::Task<> prepare_manifest_delete(Catalog& catalog, Repository repository, Digest digest);
/// Precedes an operation that must see all tags of the repository.
net::Task<> import_tags(Catalog& catalog, Repository repository);
/// Imports the repository's tags and its untagged manifests.
net::Task<> import_repository(Catalog& catalog, Repository repository);
/// Imports the repository's tags and the referrers of `subject`.
net::Task<> import_attachments(Catalog& catalog, Repository repository, DigestName subject);
/// Imports those manifests of an index that the nodes store only as blobs.
net::Task<> import_stored_parts(Catalog& catalog, Repository repository, ManifestRow index);

}  // namespace kraken::catalog
