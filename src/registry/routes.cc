#include <memory>
#include <nlohmann/json.hpp>

#include "http/router.h"
#include "src/registry/endpoint.h"

namespace kraken::registry {

namespace {

using http::Method;
using http::Need;
using http::Verb;

/// For who opens the address in a browser, and for load balancers that look whether "/" is there.
net::Task<> root(http::Exchange& exchange) {
  http::Headers headers{{"Content-Type", "text/plain; charset=utf-8"}};
  return exchange.reply(200, std::move(headers), "This is a container registry: docker pull <this address>/<name>:<tag>. The API is at /v2/.\n");
}

net::Task<> only(http::Exchange& exchange, const std::string& methods, std::string message) {
  auto answer = refuse(405, "UNSUPPORTED", std::move(message));
  answer.headers.add("Allow", methods);
  return send(exchange, std::move(answer));
}

net::Task<> pull_only(http::Exchange& exchange) {
  return only(exchange, "GET, HEAD", "agents only serve pulls; push to a cluster node (default port 15000)");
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
std::optional<Repository> parse(Asked& asked, std::size_t index) {
  if (asked.mirror) return asked.mirror;
  return parse_name(asked.exchange.param(index), asked.refusal);
}

template <>
std::optional<DigestName> parse(Asked& asked, std::size_t index) {
  return parse_digest(asked.exchange.param(index), asked.refusal);
}

template <>
std::optional<Digest> parse(Asked& asked, std::size_t index) {
  if (asked.content) return asked.content;
  const auto name = parse<DigestName>(asked, index);
  return name ? name->sha256() : std::nullopt;
}

template <>
std::optional<NamedReference> parse(Asked& asked, std::size_t index) {
  return parse_reference(asked.exchange.param(index), asked.refusal);
}

template <>
std::optional<Reference> parse(Asked& asked, std::size_t index) {
  if (asked.content) return Reference(*asked.content);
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

void add_manifest_reads(http::Router& router, Interfaces interfaces) {
  const auto handlers = std::make_shared<Handlers>(interfaces);
  for (const auto method : {Method::kGet, Method::kHead})
    add_endpoint(router, method, "/v2/<name...>/manifests/<reference>", Need::right(Verb::kPull), handlers, &Handlers::get_manifest);
  add_endpoint(router, Method::kGet, "/v2/<name...>/tags/list", Need::right(Verb::kList), handlers, &Handlers::list_tags);
  add_endpoint(router, Method::kGet, "/v2/_catalog", Need::a_login(), handlers, &Handlers::catalog);
}

void add_routes(http::Router& router, Interfaces interfaces, Mode mode) {
  const auto handlers = std::make_shared<Handlers>(interfaces);
  const auto endpoints = std::make_shared<http::Router>();
  const auto add = [&](Method method, const std::string& pattern, Need need, auto endpoint) {
    add_endpoint(*endpoints, method, pattern, need, handlers, endpoint);
  };
  for (const auto method : {Method::kGet, Method::kHead}) {
    endpoints->add(method, "/", Need::a_login(), root);
    for (const auto* path : {"/v2/", "/v2"})
      endpoints->add(method, path, Need::a_login(), [handlers](http::Exchange& exchange) { return handlers->version(exchange); });
  }
  add_manifest_reads(*endpoints, interfaces);
  if (interfaces.referrers != nullptr) add_referrers_route(*endpoints, interfaces);
  add(Method::kGet, "/v2/<name...>/blobs/<digest>", Need::right(Verb::kPull), &Handlers::get_blob);
  add(Method::kHead, "/v2/<name...>/blobs/<digest>", Need::right(Verb::kPull), &Handlers::head_blob);
  const bool pulls_only = mode == Mode::kPullOnly;
  if (!pulls_only) {
    add(Method::kDelete, "/v2/<name...>/blobs/<digest>", Need::right(Verb::kDelete), &Handlers::delete_blob);
    add(Method::kPost, "/v2/<name...>/blobs/uploads", Need::right(Verb::kPush), &Handlers::start_upload);
    add(Method::kPatch, "/v2/<name...>/blobs/uploads/<id>", Need::to_go_on(Verb::kPush), &Handlers::patch_upload);
    add(Method::kPut, "/v2/<name...>/blobs/uploads/<id>", Need::to_go_on(Verb::kPush), &Handlers::put_upload);
    add(Method::kGet, "/v2/<name...>/blobs/uploads/<id>", Need::to_go_on(Verb::kPush), &Handlers::get_upload);
    add(Method::kDelete, "/v2/<name...>/blobs/uploads/<id>", Need::to_go_on(Verb::kPush), &Handlers::delete_upload);
    add(Method::kPut, "/v2/<name...>/manifests/<reference>", Need::right(Verb::kPush), &Handlers::put_manifest);
    add(Method::kDelete, "/v2/<name...>/manifests/<reference>", Need::right(Verb::kDelete), &Handlers::delete_manifest);
  }
  router.merge(*endpoints);

  const http::Handler unknown = [endpoints](http::Exchange& exchange) { return unknown_path(exchange, *endpoints); };
  const http::Handler only_post = [](http::Exchange& exchange) {
    return only(exchange, "POST", "use POST to start an upload, then GET its Location for the upload status");
  };
  for (const auto method : {Method::kGet, Method::kHead}) {
    router.add(method, "/v2/<rest...>", Need::a_login(), unknown);
    // "uploads" would be taken for a digest.
    for (const auto* path : {"/v2/<name...>/blobs/uploads", "/v2/<name...>/blobs/uploads/"})
      router.add(method, path, Need::a_login(), pulls_only ? http::Handler(pull_only) : only_post);
  }
  for (const auto method : {Method::kPost, Method::kPut, Method::kPatch, Method::kDelete})
    router.add(method, "/v2/<rest...>", Need::a_login(), pulls_only ? http::Handler(pull_only) : unknown);
}

}  // namespace kraken::registry
