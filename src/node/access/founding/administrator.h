#pragma once
// The user `admin` of a cluster with generated credentials. It is an ordinary stored user with an ordinary grant, so
// operators can change or remove both. Threads: any loop.

#include <filesystem>

#include "src/node/metadata/settings.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::access {

inline constexpr const char* kAdministrator = "admin";

/// Creates the user with the password in `file`, which it writes first if there is none. Does nothing if the cluster
/// has that user or has ever removed it, and then needs no quorum. Safe to repeat after any failure.
net::Task<void> create_administrator(metadata::Settings settings, std::filesystem::path file, net::FilePool& pool);

}  // namespace kraken::access
