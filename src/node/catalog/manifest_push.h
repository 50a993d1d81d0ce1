#pragma once
// The commands of a manifest push (docs/design/blob-lifecycle.md). The references come first, each in its digest's
// shard, and then one entry in the repository's shard. That entry alone tags what the repository already has.
//
// What an index lists must be a manifest of the repository, or nobody could pull it there. If the cluster has it only
// as a blob, or for another repository, it comes along. So whatever a tag reaches can be pulled, or the push says what
// is missing. Threads: any loop. The catalog outlives each call.

#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

/// The core of Catalog::put, for a described push. After kUnavailable nothing is visible, and added references are
/// swept.
net::Task<Written> push_manifest(Catalog& catalog, ManifestPush push);

/// Tags an image that the repository has, by one entry and without reading its bytes. It returns nothing if the
/// manifest needs a whole push, because the repository lacks it or it is an index. `image_types` caches media types by
/// digest.
net::Task<std::optional<Written>> tag_image(Catalog& catalog, TtlCache<std::string>& image_types, ManifestPush& push);

/// Gives rows to a manifest that a backend has, without fetching what it references. It does nothing if the repository
/// has the manifest. kNotFound: it was deleted here. REQUIRES: an imported `provenance`, and no tags.
net::Task<> import_manifest(Catalog& catalog, ManifestPush push);

/// Reads a manifest that a push names. Uber Kraken's proxy pushes blobs without a repository, so one that the
/// repository has deleted is mounted again, unless repositories have only their own blobs.
net::Task<std::string> read_manifest(Catalog& catalog, Repository repository, Digest digest);

}  // namespace kraken::catalog
