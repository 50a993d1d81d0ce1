#pragma once
// Passwords and tokens in files that are rotated while the process runs. Threads: any loop.

#include <string>

#include "src/net/file_pool.h"

namespace kraken::backend {

/// The file's content without trailing line ends. kDenied if it cannot be read.
net::Task<std::string> read_secret(net::FilePool& files, std::string path);

}  // namespace kraken::backend
