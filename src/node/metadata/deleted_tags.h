#pragma once
// What deleted tags named. It is remembered for a hold and a grace (state::DeletedTagRow), and every blob that it needs
// stays that long. Threads: any loop. The client outlives each call.

#include <vector>

#include "src/node/metadata/client.h"

namespace kraken::metadata {

/// Returns the repository's remembered deletions, in byte order.
net::Task<std::vector<state::DeletedTag>> tag_deletions(Client& client, Repository repository);
/// Returns only those whose tags have not been pushed again.
net::Task<std::vector<state::DeletedTag>> deleted_tags(Client& client, Repository repository);

}  // namespace kraken::metadata
