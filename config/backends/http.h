#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// Blobs alone, from a web server, by a URL with %s where the digest's hexadecimal digits go.
struct HttpBackend {
  Secret download_url;          // its query may have a key in it
  Duration download_timeout{};  // without an answer; 0: 30 s
  std::string ca;               // file
  friend bool operator==(const HttpBackend&, const HttpBackend&) = default;
};

Fields fields(HttpBackend& http);
BackendCheck check(HttpBackend& http, const std::string& type);

}  // namespace kraken::config
