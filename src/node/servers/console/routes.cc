#include "src/node/servers/console/routes.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/request_info.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/base/build_info.h"
#include "src/node/peers/nodes.h"
#include "src/node/servers/console/files.h"
#include "src/node/servers/console/image.h"
#include "storage/backend/pod_names.h"

namespace kraken::console {

using json = nlohmann::ordered_json;

namespace {

using http::Exchange;

constexpr const char* kContentPolicy =
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'";

net::Task<void> get_file(Exchange& exchange, std::string name) {
  const File* const file = find_file(name);
  if (file == nullptr) co_return fail(Code::kNotFound, "the console has no such file");
  http::Headers headers{{"Content-Type", file->media_type},
                        {"ETag", file->etag},
                        {"Cache-Control", "no-cache"},
                        {"Content-Security-Policy", kContentPolicy},
                        {"X-Content-Type-Options", "nosniff"}};
  if (exchange.request().headers.first("If-None-Match").contains(file->etag))
    co_return co_await exchange.reply(304, std::move(headers), "");
  co_return co_await exchange.reply(200, std::move(headers), std::string(file->content));
}

net::Task<void> get_index(Exchange& exchange) { return get_file(exchange, "index.html"); }

/// The arguments of JavaScript's replace().
json renamings_of(backend::NamesIn text) {
  json all = json::array();
  for (auto [pattern, replacement] : backend::renamings(text)) {
    std::ranges::replace(replacement, '\\', '$');
    all.push_back(json::array({pattern, replacement}));
  }
  return all;
}

net::Task<void> get_session(const Deps& deps, Exchange& exchange) {
  const http::RequestHead& request = exchange.request();
  const bool is_admin_port = request.route.ports.has(api::kAdminPort);
  const bool is_admin = may(request, http::Verb::kAdmin, http::kEveryRepository);
  const json renamings{{"name", renamings_of(backend::NamesIn::kName)},
                       {"sentence", renamings_of(backend::NamesIn::kSentence)}};
  return api::reply(exchange, json{{"subject", request.subject.name.empty() ? json() : json(request.subject.name)},
                                   {"admin", is_admin_port && is_admin},
                                   {"cluster_admin", is_admin},
                                   {"renamings", renamings},
                                   {"team_admin", deps.administers_any && deps.administers_any(request)},
                                   {"node", deps.status.self},
                                   {"version", build_version()},
                                   {"registry_port", is_admin_port ? deps.registry_port : 0}});
}

net::Task<void> get_image(const Deps& deps, Exchange& exchange) {
  KR_CO_TRY(const Repository repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), repository));
  const bool local_only = exchange.request().query("local") == "true";
  KR_CO_TRY(const json image, co_await describe_image(deps.images, std::move(permit), exchange.param(1), local_only));
  co_return co_await api::reply(exchange, image);
}

/// With ?scope=node, replies with `own`. Otherwise merges it with the other nodes' responses to the same request, and
/// lists the nodes that failed under "errors".
net::Task<void> reply_merged(Exchange& exchange, const health::StatusDeps& cluster, json own,
                             json (*merge)(const json&)) {
  const http::RequestHead& request = exchange.request();
  if (request.query("scope") == "node") co_return co_await api::reply(exchange, own);
  api::Call<json> call(request.route.with(api::kThisNode));
  call.target += "&" + request.query_string;
  KR_CO_TRY(auto responses, co_await cluster.nodes->call_all(call, peers::ready(std::move(own))));
  json results = responses.values;
  json errors = responses.unanswered();
  json merged;
  try {
    merged = merge(results);
  } catch (const json::exception& error) {
    co_return fail(Code::kProtocol, "another node returned an invalid response: {}", error.what());
  }
  merged["errors"] = std::move(errors);
  co_return co_await api::reply(exchange, merged);
}

net::Task<void> get_rates(const Deps& deps, Exchange& exchange) {
  return reply_merged(exchange, deps.status, deps.rates->samples(), merge_rates);
}

}  // namespace

void add_routes(http::Router& router, Deps deps) {
  for (const auto& route : {api::kConsole.index, api::kConsole.root, api::kConsole.swarm}) router.add(route, get_index);
  router.add(api::kConsole.directory,
             [](Exchange& exchange) { return exchange.reply(302, {{"Location", "/console"}}, ""); });
  router.add(api::kConsole.file, [](Exchange& exchange) { return get_file(exchange, exchange.param(0)); });
  const api::Binder serve(router, std::move(deps));
  serve(api::kConsole.session, get_session);
  serve(api::kConsole.image, get_image);
  serve(api::kConsole.rates, get_rates);
}

}  // namespace kraken::console
