#pragma once
// Files that usually hold credentials, and that a push must not publish by accident. Blocks.

#include "tools/client/selection.h"

namespace kraken::client {

/// Fails with the list of such `files`. They are known by their path, by the path that their links lead to, or by a
/// private key or hub token in them. A pattern of `selection.include` permits one if it is the file's path, or if it
/// has such a name itself, like `*/.env`; `*` does not.
Result<> refuse_secrets(const std::filesystem::path& root, const std::vector<artifact::File>& files,
                        const Selection& selection);

}  // namespace kraken::client
