#pragma once
// Uploads in parts that nobody ended, as their node died: their parts cost money and are no object. Threads: any loop.

#include <string>

#include "storage/backend/s3/s3_service.h"

namespace kraken::backend {

/// Takes back those below `prefix` that were begun longer ago than `age`, by the service's own clock; how many.
net::Task<std::size_t> sweep_uploads(S3Service& service, std::string prefix, Duration age);

}  // namespace kraken::backend
