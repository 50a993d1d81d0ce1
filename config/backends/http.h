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

void fields(Is<HttpBackend> auto& http, const auto& each) {
  each("download_url", http.download_url);
  each("download_timeout", http.download_timeout);
  each("ca", http.ca);
}

BackendCheck check(HttpBackend& http, const std::string& type);

}  // namespace kraken::config
