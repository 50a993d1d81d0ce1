#include "src/api/route.h"

#include <algorithm>

#include "http/url.h"

namespace kraken::api {
namespace {

std::string with_literal(std::string text, std::string_view escape, char character) {
  for (std::size_t at = 0; (at = text.find(escape, at)) != std::string::npos;)
    text.replace(at, escape.size(), 1, character);
  return text;
}

}  // namespace

Request::Request(const Route& route)
    : method(*std::ranges::find_if(http::kMethods, [&](http::Method one) { return route.methods.has(one); })),
      ports(route.ports),
      target(fmt::format("{}{}{}", route.path, route.query.empty() ? "" : "?", route.query)) {}

void Request::set(std::string_view name, const std::string& value) {
  for (const bool keeps_slashes : {false, true}) {
    const std::string capture = fmt::format("<{}{}>", name, keeps_slashes ? "..." : "");
    const std::size_t at = target.find(capture);
    if (at == std::string::npos) continue;
    const std::string text = http::path_escape(value);
    target.replace(at, capture.size(), keeps_slashes ? with_literal(text, "%2F", '/') : text);
    return;
  }
  // Long lists must fit into the request line.
  target += fmt::format("{}{}={}", target.contains('?') ? '&' : '?', name,
                        with_literal(http::query_escape(value), "%2C", ','));
}

}  // namespace kraken::api
