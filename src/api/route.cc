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

Capture find_capture(std::string_view path, std::string_view name) {
  for (std::size_t at = 0; (at = path.find('<', at)) != std::string_view::npos; ++at) {
    const std::string_view inside = path.substr(at + 1, path.find('>', at) - at - 1);
    const bool keeps_slashes = inside.ends_with("...");
    if (inside.substr(0, inside.size() - (keeps_slashes ? 3 : 0)) == name)
      return {at, inside.size() + 2, keeps_slashes};
  }
  return {};
}

Request::Request(const Route& route, const Limits& bounds)
    : method(*std::ranges::find_if(http::kMethods, [&](http::Method one) { return route.methods.has(one); })),
      ports(route.ports),
      target(route.path),
      limits(bounds) {
  if (!route.query.empty()) target.append("?").append(route.query);
}

void Request::set(std::string_view name, const std::string& value) {
  if (const Capture capture = find_capture(target, name); capture.size > 0) {
    std::string text = http::path_escape(value);
    if (capture.keeps_slashes) text = with_literal(std::move(text), "%2F", '/');
    target.replace(capture.at, capture.size, text);
    return;
  }
  // Long lists must fit into the request line.
  target += fmt::format("{}{}={}", target.contains('?') ? '&' : '?', name,
                        with_literal(http::query_escape(value), "%2C", ','));
}

}  // namespace kraken::api
