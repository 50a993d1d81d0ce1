#include "http/caching.h"

namespace kraken::http {
namespace {

constexpr const char* kCacheControl = "Cache-Control";

}  // namespace

void mark_private(Headers& headers) {
  const std::string_view directives = headers.first(kCacheControl);
  if (directives.contains("private") || directives.contains("no-store")) return;
  headers.set(kCacheControl, directives.empty() ? std::string("private") : std::string("private, ").append(directives));
}

void mark_unverified(Headers& headers) { headers.set(kCacheControl, "no-store"); }

}  // namespace kraken::http
