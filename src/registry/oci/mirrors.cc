// Pulls that name an upstream registry (docs/guides/pull-through-cache.md).

#include "http/url.h"
#include "src/registry/oci/handlers.h"

namespace kraken::registry {

net::Task<> Handlers::get_mirror(http::Exchange& exchange, api::MirrorQuery query) {
  const auto local = co_await interfaces_.mirrors->find(std::move(query.ns), std::move(query.name));
  if (!local) co_return co_await send(exchange, answer_of(local.error(), kManifestErrors));
  co_return co_await exchange.reply(*local ? 200 : 204, base_headers(), local->value_or(Repository()).str());
}

std::string link_as_asked(const http::RequestHead& request, std::string link) {
  if (request.mirror == http::Operation::Mirror::kNone) return link;
  if (!request.registry.empty()) link.insert(link.find('>'), "&ns=" + http::query_escape(request.registry));
  return "<" + request.path + link.substr(link.find('?'));
}

}  // namespace kraken::registry
