#pragma once
// Which repositories have a blob: those whose manifests name it, and those into which it was uploaded or mounted. With
// rights per repository a digest is read, mounted and named by manifests there alone (docs/design/access.md).
// Blobs without a collection row are every repository's until the walk after the upgrade has come to them:
// their references may be lacking. Threads: pure functions.

#include <vector>

#include "src/node/metadata/state/shard_rows.h"

namespace kraken::metadata::state {

/// REQUIRES: the blob has a row. Whether the repository has deleted it since is another question (GoneRow).
Result<bool> is_member(const ShardRows& rows, const Digest& digest, const Repository& repository);

/// The first `limit` that somebody wrote down, in byte order.
Result<std::vector<Repository>> members_of(const ShardRows& rows, const Digest& digest, std::size_t limit);

/// The repositories that have the blob or reference it, in byte order starting at `from`; at most kBlobUsersMax.
Result<std::vector<BlobUser>> users_of(const ShardRows& rows, const Digest& digest, const Repository& from = {},
                                       std::size_t limit = kBlobUsersMax);

}  // namespace kraken::metadata::state
