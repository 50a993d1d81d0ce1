#pragma once
// Which bucket, and how requests to it are addressed. Threads: plain values.

#include <cstdint>
#include <string>
#include <string_view>

#include "config/backends.h"
#include "src/base/error.h"

namespace kraken::backend {

struct S3Bucket {
  /// kInvalidArgument.
  static Result<S3Bucket> of(const config::S3Backend& settings);

  std::string name;
  std::string region;
  std::string endpoint;  // a host; "": AWS's own of the region
  std::uint16_t port = 443;
  bool tls = true;
  bool in_path = false;  // or it is the first part of the host's name

  /// The region may be another than the configured one (s3_service.h).
  std::string host(std::string_view region) const;
  /// Of an object; of the bucket itself where the key is empty. Not escaped.
  std::string path(std::string_view key) const;
};

/// Letters, digits and dashes: it becomes part of a host's name, wherever it comes from.
bool is_region(std::string_view text);

}  // namespace kraken::backend
