#pragma once
// Ollama expects its own registry, which redirects to a CDN. It downloads a blob from the Location of a first response,
// even of a 200, and does not resolve a relative upload URL. Threads: pure functions.

#include "http/headers.h"

namespace kraken::registry {

inline bool is_ollama(const http::Operation& request) {
  return request.headers.first("User-Agent").starts_with("ollama/");
}

}  // namespace kraken::registry
