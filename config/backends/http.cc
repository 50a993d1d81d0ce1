#include "config/backends/http.h"

#include <fmt/format.h>

#include "config/as.h"

namespace kraken::config {

Fields fields(HttpBackend& http) {
  return {
      {"download_url", as::secret(http.download_url.text), "URL of a blob, with `%s` for its digest."},
      {"download_timeout", as::duration(http.download_timeout), "Time until a response must begin; 0 is 30s."},
      ca_field(http.ca),
  };
}

BackendCheck check(HttpBackend& http, const std::string&) {
  const std::string& url = http.download_url.text;
  const std::size_t mark = url.find("%s");
  // Without the query, and without what may be a login, which is refused below.
  std::string_view place = std::string_view(url).substr(0, url.find('?'));
  place.remove_prefix(place.find("//") == std::string_view::npos ? 0 : place.find("//") + 2);
  const bool has_login = place.substr(0, place.find('/')).contains('@');
  BackendCheck out{.name = fmt::format("http:{}", has_login ? "" : place), .wrong = {}};
  if (has_login || !(url.starts_with("http://") || url.starts_with("https://")))
    out.wrong.emplace_back(
        "of type http requires a `download_url` that starts with http:// or https:// and contains no credentials");
  if (mark == std::string::npos || url.find('%') != mark || url.rfind('%') != mark)
    out.wrong.emplace_back("of type http requires exactly one %s (the digest) and no other % in `download_url`");
  return out;
}

}  // namespace kraken::config
