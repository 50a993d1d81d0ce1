#pragma once
// Tags that are there and may not move or go: by the configuration (ClientOptions::protects), or since who pushes may
// only add tags (ManifestPush::keep). Apply decides; here is what it is asked, and what is said of its answer. Threads:
// any loop.

#include <optional>
#include <string>
#include <vector>

#include "src/node/metadata/manifest_push.h"

namespace kraken::metadata {

/// Of the push's tags, for its command: where one of them names another manifest nothing is written.
std::vector<TagName> kept_tags(const Client& client, const ManifestPush& push);

/// Imports those tags, so that apply sees them. kDenied. kUnavailable: a backend that may have one of them is down.
net::Task<> look_at_kept(Client& client, const ManifestPush& push);

/// kDenied, for who pushed.
Error tag_stays(const Client& client, const ManifestPush& push, const std::string& tag);
Error is_protected(const Repository& repository, const std::string& tag);

/// kDenied: the tag is there and protected.
net::Task<> may_delete(Client& client, Repository repository, TagName tag);

/// With their manifest, where some of the repository's may not: those that it has now. None: whatever it has then.
net::Task<std::optional<std::vector<TagName>>> tags_that_may_go(Client& client, Repository repository, Digest manifest);

}  // namespace kraken::metadata
