#pragma once
// Tags that must not move or go, because of the configuration (Policy::protects) or because the client may only add
// tags (ManifestPush::keep). The state machine decides; these functions prepare its commands and explain its refusals.
// Threads: any loop.

#include <optional>
#include <string>
#include <vector>

#include "src/node/catalog/catalog.h"

namespace kraken::catalog {

/// Returns those of the push's tags that refuse it if they name another manifest.
std::vector<TagName> kept_tags(const Catalog& catalog, const ManifestPush& push);

/// Imports those tags, so that the state machine sees them. kDenied. kUnavailable: a backend that may have one is down.
net::Task<> look_at_kept(Catalog& catalog, const ManifestPush& push);

// Both errors are kDenied.
Error tag_stays(const Catalog& catalog, const ManifestPush& push, const std::string& tag);
Error is_protected(const Repository& repository, const std::string& tag);

/// kDenied: the tag exists and is protected.
net::Task<> may_delete(Catalog& catalog, Repository repository, TagName tag);

/// Returns the tags that may be deleted with the manifest. It returns nothing if the repository protects no tag, so
/// that any may.
net::Task<std::optional<std::vector<TagName>>> tags_that_may_go(Catalog& catalog, Repository repository,
                                                                Digest manifest);

}  // namespace kraken::catalog
