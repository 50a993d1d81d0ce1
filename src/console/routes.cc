#include "src/console/routes.h"

#include <nlohmann/json.hpp>

#include "http/router.h"
#include "src/admin/ask_nodes.h"
#include "src/base/build_info.h"
#include "src/console/agents.h"
#include "src/console/files.h"
#include "src/console/image.h"

namespace kraken::console {

using json = nlohmann::ordered_json;

namespace {

using http::Exchange;
using http::Method;
using http::Need;

constexpr const char* kContentPolicy =
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'";

net::Task<void> reply_json(Exchange& exchange, const json& body) {
  http::Headers headers{
      {"Content-Type", "application/json"}, {"Cache-Control", "no-store"}, {"X-Content-Type-Options", "nosniff"}};
  return exchange.reply(200, std::move(headers), body.dump(-1, ' ', false, json::error_handler_t::replace) + "\n");
}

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

net::Task<void> get_session(Exchange& exchange, const Deps& deps) {
  const http::RequestHead& request = exchange.request();
  return reply_json(exchange,
                    {{"subject", request.subject.empty() ? json() : json(request.subject)},
                     {"admin", deps.registry_port != 0 &&
                                   (!request.permits || request.permits(http::Verb::kAdmin, http::kEveryRepository))},
                     {"node", deps.status.self},
                     {"version", build_version()},
                     {"registry_port", deps.registry_port}});
}

net::Task<void> get_image(Exchange& exchange, const Deps& deps) {
  KR_CO_TRY(const Repository repository, Repository::parse(exchange.param(0)));
  const bool local_only = exchange.request().query("local") == "true";
  KR_CO_TRY(const json image, co_await describe_image(deps.images, repository, exchange.param(1), local_only));
  co_return co_await reply_json(exchange, image);
}

/// With ?scope=node, replies with `own`. Otherwise merges it with the other nodes' responses to the same request, and
/// lists the nodes that failed under "errors".
net::Task<void> reply_merged(Exchange& exchange, const admin::StatusDeps& cluster, json own,
                             json (*merge)(const json&)) {
  const http::RequestHead& request = exchange.request();
  if (request.query("scope") == "node") co_return co_await reply_json(exchange, own);
  const std::string target = fmt::format("{}?scope=node&{}", request.path, request.query_string);
  KR_CO_TRY(auto responses, co_await admin::ask_nodes(cluster, {.target = target}, admin::ready(std::move(own))));
  json results = responses.values;
  json errors = responses.unanswered();
  json merged;
  try {
    merged = merge(results);
  } catch (const json::exception& error) {
    co_return fail(Code::kProtocol, "another node returned an invalid response: {}", error.what());
  }
  merged["errors"] = std::move(errors);
  co_return co_await reply_json(exchange, merged);
}

net::Task<void> get_agents(Exchange& exchange, const Deps& deps) {
  const std::string search = exchange.request().query("search").value_or("");
  return reply_merged(exchange, deps.status, find_agents(deps.status.agents(), deps.status.self, search), merge_agents);
}

net::Task<void> get_rates(Exchange& exchange, const Deps& deps) {
  return reply_merged(exchange, deps.status, deps.rates->samples(), merge_rates);
}

}  // namespace

void add_user_routes(http::Router& router, Deps deps) {
  const auto shared = std::make_shared<const Deps>(std::move(deps));
  // The browser asks for a password here, and then sends it to the same directory. That must include /catalog.
  router.add(Method::kGet, "/console", Need::a_name(), get_index);
  router.add(Method::kGet, "/console/", Need::nothing(),
             [](Exchange& exchange) { return exchange.reply(302, {{"Location", "/console"}}, ""); });
  router.add(Method::kGet, "/console/<file>", Need::nothing(),
             [](Exchange& exchange) { return get_file(exchange, exchange.param(0)); });
  router.add(Method::kGet, "/console/session", Need::a_name(),
             [shared](Exchange& exchange) { return get_session(exchange, *shared); });
  router.add(Method::kGet, "/console/images/<repository>/<reference>", Need::right(http::Verb::kPull),
             [shared](Exchange& exchange) { return get_image(exchange, *shared); });
}

void add_routes(http::Router& router, Deps deps) {
  add_user_routes(router, deps);
  const auto shared = std::make_shared<const Deps>(std::move(deps));
  router.add(Method::kGet, "/", Need::a_name(), get_index);
  router.add(Method::kGet, "/swarm", Need::a_node(), get_index);
  router.add(Method::kGet, "/console/agents", Need::a_node(),
             [shared](Exchange& exchange) { return get_agents(exchange, *shared); });
  router.add(Method::kGet, "/console/rates", Need::a_node(),
             [shared](Exchange& exchange) { return get_rates(exchange, *shared); });
}

}  // namespace kraken::console
