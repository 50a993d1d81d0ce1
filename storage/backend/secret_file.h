#pragma once
// Passwords and tokens in files that are rotated while the process runs. Threads: any loop.

#include <string>

#include "src/net/file_pool.h"

namespace kraken::backend {

/// As src/base/secret.h reads it. kDenied if there is none.
net::Task<std::string> read_secret(net::FilePool& files, std::string path);

}  // namespace kraken::backend
