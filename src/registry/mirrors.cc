// Pulls that name an upstream registry (docs/guides/pull-through-cache.md).

#include "http/guard.h"
#include "http/router.h"
#include "http/url.h"
#include "src/registry/handlers.h"
#include "src/registry/mirror_request.h"

namespace kraken::registry {
namespace {

net::Task<> get_mirror(http::Exchange& exchange, Mirrors& mirrors) {
  KR_CO_TRY(Repository repository, Repository::parse(exchange.param(0)));
  const auto local = co_await mirrors.find(exchange.request().query("ns").value_or(""), std::move(repository));
  if (!local) co_return co_await send(exchange, answer_of(local.error(), kManifestErrors));
  co_return co_await exchange.reply(*local ? 200 : 204, base_headers(), local->value_or(Repository()).str());
}

}  // namespace

bool Handlers::selects_upstream(const http::RequestHead& request) const {
  return interfaces_.mirrors != nullptr && names_registry(request);
}

net::Task<std::optional<Repository>> Handlers::mirror_of(const http::RequestHead& request) {
  const auto asked = Repository::parse(request.params.at(0));
  if (!asked || !selects_upstream(request)) co_return std::nullopt;
  KR_CO_TRY(auto local, co_await resolve_mirror(*interfaces_.mirrors, request));
  // The guard has seen only the name in the path.
  if (local && *local != *asked && interfaces_.guard != nullptr &&
      !interfaces_.guard->may(request, http::Verb::kPull, local->str()))
    co_return fail(Code::kDenied, "this request needs the pull permission on {}", local->str());
  co_return local;
}

std::string link_as_asked(const http::RequestHead& request, std::string link) {
  if (!names_registry(request)) return link;
  if (const auto host = request.query("ns")) link.insert(link.find('>'), "&ns=" + http::query_escape(*host));
  return "<" + request.path + link.substr(link.find('?'));
}

void add_mirror_route(http::Router& router, Interfaces interfaces) {
  router.add(http::Method::kGet, "/mirrors/<name...>", http::Need::a_name(),
             [mirrors = interfaces.mirrors](http::Exchange& exchange) { return get_mirror(exchange, *mirrors); });
}

}  // namespace kraken::registry
