#pragma once
// The prelude of every request of the registry: what its path names becomes the types that a handler takes, or it is
// answered here. Content that a path names by its SHA-512 was looked up by a rule (rules.h); handlers answer with
// name_asked. Private to src/registry/oci.

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "http/router.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

struct PathReader {
  const http::Exchange& exchange;
  http::Answer refusal = {};
};

/// The capture `index` of the path; nullopt: the answer was put into `refusal`.
template <class Part>
std::optional<Part> parse(PathReader& asked, std::size_t index);
template <>
std::optional<Repository> parse(PathReader& asked, std::size_t index);
template <>
std::optional<Digest> parse(PathReader& asked, std::size_t index);
template <>
std::optional<DigestName> parse(PathReader& asked, std::size_t index);
template <>
std::optional<Reference> parse(PathReader& asked, std::size_t index);
template <>
std::optional<NamedReference> parse(PathReader& asked, std::size_t index);
template <>
std::optional<UploadId> parse(PathReader& asked, std::size_t index);

/// The second capture, where it is a SHA-512.
std::optional<DigestName> sha512_in(const http::Exchange& exchange);

template <class... Parts>
using Endpoint = net::Task<> (Handlers::*)(http::Exchange&, Parts...);

/// The captures in their order, up to the first that is none of what `endpoint` takes. No coroutine: it hands on the
/// task of one, so nothing of its own is needed later.
template <class... Parts, std::size_t... index>
net::Task<> call(Handlers& handlers, Endpoint<Parts...> endpoint, http::Exchange& exchange,
                 std::index_sequence<index...>) {
  PathReader asked{exchange};
  std::tuple<std::optional<Parts>...> parts;
  const bool parsed = ((std::get<index>(parts) = parse<Parts>(asked, index)).has_value() && ...);
  if (!parsed) return send(exchange, std::move(asked.refusal));
  return (handlers.*endpoint)(exchange, *std::move(std::get<index>(parts))...);
}

/// Also with a slash too many at the end. The router keeps `handlers`.
template <class... Parts>
void add_endpoint(http::Router& router, const http::Route& route, const std::shared_ptr<Handlers>& handlers,
                  Endpoint<Parts...> endpoint) {
  const http::Handler handler = [handlers, endpoint](http::Exchange& exchange) {
    return call(*handlers, endpoint, exchange, std::index_sequence_for<Parts...>());
  };
  router.add(route, handler);
  const std::string path = std::string(route.path) + "/";
  http::Route alias = route;
  alias.path = path;
  router.add(alias, handler);
}

}  // namespace kraken::registry
