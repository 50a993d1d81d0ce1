#include <memory>
#include <nlohmann/json.hpp>

#include "http/router.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/registry/oci/endpoint.h"

namespace kraken::registry {

namespace {

using namespace api;

/// For who opens the address in a browser, and for load balancers that look whether "/" is there.
net::Task<> root(http::Exchange& exchange) {
  if (const auto& request = exchange.request(); request.route.ports.has(http::Port::kRegistryPort) && request.headers.first("Accept").contains("text/html"))
    return exchange.reply(200, {{"Content-Type", "text/html; charset=utf-8"}},
                          "<!doctype html><title>Kraken</title><p>This is a container registry. <a href=\"/console\">Browse its images</a>.\n");
  http::Headers headers{{"Content-Type", "text/plain; charset=utf-8"}};
  return exchange.reply(200, std::move(headers), "This is a container registry: docker pull <this address>/<name>:<tag>. The API is at /v2/.\n");
}

net::Task<> only(http::Exchange& exchange, const std::string& methods, std::string message) {
  auto answer = refuse(405, "UNSUPPORTED", std::move(message));
  answer.headers.add("Allow", methods);
  return send(exchange, std::move(answer));
}

net::Task<> pull_only(http::Exchange& exchange) {
  return only(exchange, "GET, HEAD", "agents only serve pulls; push to a cluster node (default port 5000)");
}

/// Paths under /v2/ that match no route: an endpoint that has no such method, or a name with "..", "" or a slash too many in it.
net::Task<> unknown_path(http::Exchange& exchange, const http::Router& endpoints) {
  const auto& rest = exchange.param(0);
  if (const auto known = endpoints.find(exchange.request().method, exchange.request().path); !known.allow.empty())
    return only(exchange, known.allow, "method not allowed; this endpoint supports " + known.allow);
  if (rest.find("..") != std::string::npos || rest.find('\0') != std::string::npos ||
      rest.find("//") != std::string::npos)
    return send(exchange,
                refuse(400, "NAME_INVALID", "the path has an invalid name component", {{"path", shown(rest)}}));
  return send(exchange, refuse(404, "UNSUPPORTED", "no such endpoint; see the OCI distribution specification 1.1",
                               {{"path", shown(rest)}}));
}

}  // namespace

std::string shown(const std::string& text) { return text.size() <= 64 ? text : text.substr(0, 64) + "..."; }

std::optional<Repository> parse_name(const std::string& text, http::Answer& refusal) {
  auto name = Repository::parse(text);
  if (name) return std::move(*name);
  refusal = refuse(400, "NAME_INVALID", name.error().detail, {{"name", shown(text)}});
  return std::nullopt;
}

std::optional<DigestName> parse_digest(const std::string& text, http::Answer& refusal) {
  const auto digest = DigestName::parse(text);
  if (digest) return *digest;
  refusal = refuse(400, "DIGEST_INVALID", digest.error().detail, {{"digest", shown(text)}});
  return std::nullopt;
}

std::optional<NamedReference> parse_reference(const std::string& text, http::Answer& refusal) {
  if (text.find(':') != std::string::npos) {
    const auto digest = parse_digest(text, refusal);
    if (!digest) return std::nullopt;
    return NamedReference(*digest);
  }
  auto tag = TagName::parse(text);
  if (tag) return NamedReference(std::move(*tag));
  refusal = refuse(400, "TAG_INVALID", tag.error().detail, {{"tag", shown(text)}});
  return std::nullopt;
}

template <>
std::optional<Repository> parse(PathReader& asked, std::size_t /*index*/) {
  return parse_name(asked.exchange.request().repository, asked.refusal);
}

template <>
std::optional<DigestName> parse(PathReader& asked, std::size_t index) {
  return parse_digest(asked.exchange.param(index), asked.refusal);
}

template <>
std::optional<Digest> parse(PathReader& asked, std::size_t index) {
  if (const auto& content = asked.exchange.request().content) return content;
  const auto name = parse<DigestName>(asked, index);
  return name ? std::optional(name->key()) : std::nullopt;
}

template <>
std::optional<NamedReference> parse(PathReader& asked, std::size_t index) {
  return parse_reference(asked.exchange.param(index), asked.refusal);
}

template <>
std::optional<Reference> parse(PathReader& asked, std::size_t index) {
  if (const auto& content = asked.exchange.request().content) return Reference(*content);
  const std::string& text = asked.exchange.param(index);
  auto reference = parse_reference(text, asked.refusal);
  if (reference) {
    if (auto* tag = std::get_if<TagName>(&*reference)) return Reference(std::move(*tag));
    return Reference(std::get<DigestName>(*reference).key());
  }
  // What no tag can be called is simply not there. Only a put is told that the name is wrong.
  if (text.find(':') == std::string::npos) asked.refusal = manifest_unknown(asked.exchange.param(0), shown(text));
  return std::nullopt;
}

void add_routes(http::Router& router, Interfaces interfaces, Mode mode) {
  const auto handlers = std::make_shared<Handlers>(interfaces);
  const auto endpoints = std::make_shared<http::Router>();  // to tell a wrong method from a wrong path
  const auto add = [&](const Route& route, auto endpoint) {
    for (http::Router* to : {&router, endpoints.get()}) add_endpoint(*to, route, handlers, endpoint);
  };
  router.add(kRegistry.banner, root);
  add(kRegistry.version, &Handlers::version);
  add(kRegistry.get_manifest, &Handlers::get_manifest);
  add(kRegistry.tags, &Handlers::list_tags);
  add(kRegistry.catalog, &Handlers::catalog);
  if (interfaces.referrers != nullptr) add(kRegistry.referrers, &Handlers::list_referrers);
  add(kRegistry.get_blob, &Handlers::get_blob);
  add(kRegistry.head_blob, &Handlers::head_blob);
  const bool pulls_only = mode == Mode::kPullOnly;
  if (!pulls_only) {
    add(kRegistry.delete_blob, &Handlers::delete_blob);
    add(kRegistry.start_upload, &Handlers::start_upload);
    add(kRegistry.patch_upload, &Handlers::patch_upload);
    add(kRegistry.put_upload, &Handlers::put_upload);
    add(kRegistry.get_upload, &Handlers::get_upload);
    add(kRegistry.delete_upload, &Handlers::delete_upload);
    add(kRegistry.put_manifest, &Handlers::put_manifest);
    add(kRegistry.delete_manifest, &Handlers::delete_manifest);
    const Binder serve(router, handlers);
    serve(kBuildIndex.digest, &Handlers::get_digest);
    if (interfaces.mirrors != nullptr) serve(kBuildIndex.mirror, &Handlers::get_mirror);
  }

  const http::Handler unknown = [endpoints](http::Exchange& exchange) { return unknown_path(exchange, *endpoints); };
  const http::Handler only_post = [](http::Exchange& exchange) {
    return only(exchange, "POST", "use POST to start an upload, then GET its Location for the upload status");
  };
  const auto reject = [&](http::Methods methods, const char* path, const http::Handler& handler) {
    router.add({methods, path, kRegistries, kToken, kReject, kOci}, handler);
  };
  reject(kRead, "/v2/<rest...>", unknown);
  reject({kPost, kPut, kPatch, kDelete}, "/v2/<rest...>", pulls_only ? pull_only : unknown);
  // "uploads" would be taken for a digest.
  for (const auto* path : {"/v2/<name...>/blobs/uploads", "/v2/<name...>/blobs/uploads/"}) reject(kRead, path, pulls_only ? pull_only : only_post);
}

}  // namespace kraken::registry
