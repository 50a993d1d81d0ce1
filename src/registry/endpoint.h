#pragma once
// The prelude of every request of the registry: what its path names becomes the types that a handler takes, or it is
// answered here. Content that a path names by its SHA-512 is looked up before, so that handlers know SHA-256 alone;
// they answer with name_asked. Private to src/registry.

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "http/router.h"
#include "src/registry/handlers.h"

namespace kraken::registry {

/// What has to be content that is there, or a tag; a DigestName and a NamedReference are taken as they are written.
template <class Part>
inline constexpr bool kNamesContent = std::same_as<Part, Digest> || std::same_as<Part, Reference>;

struct Asked {
  const http::Exchange& exchange;
  std::optional<Digest> content = {};     // of the SHA-512 in the path
  std::optional<Repository> mirror = {};  // that `?ns=` selects
  http::Answer refusal = {};
};

/// The capture `index` of the path; nullopt: the answer was put into `refusal`.
template <class Part>
std::optional<Part> parse(Asked& asked, std::size_t index);
template <>
std::optional<Repository> parse(Asked& asked, std::size_t index);
template <>
std::optional<Digest> parse(Asked& asked, std::size_t index);
template <>
std::optional<DigestName> parse(Asked& asked, std::size_t index);
template <>
std::optional<Reference> parse(Asked& asked, std::size_t index);
template <>
std::optional<NamedReference> parse(Asked& asked, std::size_t index);

/// The second capture, where it is a SHA-512.
std::optional<DigestName> sha512_in(const http::Exchange& exchange);

template <class... Parts>
using Endpoint = net::Task<> (Handlers::*)(http::Exchange&, Parts...);

/// The captures in their order, up to the first that is none of what `endpoint` takes. No coroutine: it hands on the
/// task of one, so nothing of its own is needed later.
template <class... Parts, std::size_t... index>
net::Task<> call(Handlers& handlers, Endpoint<Parts...> endpoint, http::Exchange& exchange, Asked asked,
                 std::index_sequence<index...>) {
  std::tuple<std::optional<Parts>...> parts;
  const bool parsed = ((std::get<index>(parts) = parse<Parts>(asked, index)).has_value() && ...);
  if (!parsed) return send(exchange, std::move(asked.refusal));
  return (handlers.*endpoint)(exchange, *std::move(std::get<index>(parts))...);
}

/// `call`, after looking up `?ns=` and the SHA-512 in the path, if there is one.
template <class... Parts>
net::Task<> resolve_and_call(Handlers& handlers, Endpoint<Parts...> endpoint, http::Exchange& exchange,
                             std::optional<DigestName> name) {
  constexpr bool kManifest = (std::same_as<Parts, Reference> || ...);
  const auto mirror = co_await handlers.mirror_of(exchange.request());
  if (!mirror && mirror.error().code == Code::kNotFound)
    co_return co_await send(exchange, refuse(404, "NAME_UNKNOWN", mirror.error().detail));
  if (!mirror) co_return co_await send(exchange, answer_of(mirror.error(), kManifestErrors));
  Asked asked{.exchange = exchange, .mirror = *mirror};
  if (name) {
    const auto content = co_await handlers.content_of(*std::move(name));
    if (!content && kManifest && content.error().code == Code::kNotFound)
      co_return co_await send(exchange, manifest_unknown(exchange.param(0), exchange.param(1)));
    if (!content)
      co_return co_await send(
          exchange, kManifest ? answer_of(content.error(), kManifestErrors) : blob_refused(exchange, content.error()));
    asked.content = *content;
  }
  co_return co_await call(handlers, endpoint, exchange, std::move(asked), std::index_sequence_for<Parts...>());
}

/// `pattern`, and the same with a slash too many at the end. The router keeps `handlers`.
template <class... Parts>
void add_endpoint(http::Router& router, http::Method method, const std::string& pattern, http::Need need,
                  const std::shared_ptr<Handlers>& handlers, Endpoint<Parts...> endpoint) {
  for (const auto& path : {pattern, pattern + "/"})
    router.add(method, path, need, [handlers, endpoint](http::Exchange& exchange) {
      if constexpr (sizeof...(Parts) > 0) {
        auto name = (kNamesContent<Parts> || ...) ? sha512_in(exchange) : std::nullopt;
        if (name || handlers->selects_upstream(exchange.request()))
          return resolve_and_call(*handlers, endpoint, exchange, std::move(name));
      }
      return call(*handlers, endpoint, exchange, Asked{exchange}, std::index_sequence_for<Parts...>());
    });
}

}  // namespace kraken::registry
