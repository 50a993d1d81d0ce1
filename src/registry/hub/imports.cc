#include "src/registry/hub/imports.h"

#include <algorithm>

#include "http/caching.h"
#include "http/errors.h"
#include "http/url.h"
#include "src/api/binder.h"
#include "src/api/uber.h"
#include "src/registry/hub/unverified_ranges.h"

namespace kraken::hub {
namespace {

constexpr std::array<std::string_view, 5> kStateNames{"ready", "running", "no_repository", "no_revision", "gated"};

net::Task<> serve_poll(Imports& imports, http::Exchange& exchange) {
  const http::RequestHead& head = exchange.request();
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(const Import found,
            co_await imports.poll({name, head.query("spelling").value_or(""), head.query("reference") == "1"}));
  std::string body(kStateNames.at(std::to_underlying(found.state)));
  if (!found.reference.empty()) body += " " + found.reference;
  co_return co_await exchange.reply(200, {{"Content-Type", "text/plain; charset=utf-8"}}, std::move(body));
}

net::Task<> serve_description(Imports& imports, http::Exchange& exchange) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  // Not an error, after which an agent would ask the other nodes.
  const auto description = co_await imports.hub_description(name);
  co_return co_await exchange.reply(200, {{"Content-Type", "application/json"}}, description.value_or("{}"));
}

net::Task<> serve_excerpt(Imports& imports, http::Exchange& exchange) {
  KR_CO_TRY(const auto repository, Repository::parse(exchange.param(0)));
  KR_CO_TRY(const auto digest, Digest::parse(exchange.param(1)));
  KR_CO_TRY(const auto range, http::parse_range("bytes=" + exchange.request().query("bytes").value_or(""), INT64_MAX));
  if (!range || range->length > kHeaderBytesMax)
    co_return fail(Code::kInvalidArgument, "bytes must be FIRST-LAST, and at most {} bytes", kHeaderBytesMax);
  KR_CO_TRY(auto permit, content::Permit::for_request(exchange.request(), repository));
  KR_CO_TRY(Excerpt excerpt, co_await imports.excerpt(std::move(permit), digest, *range));
  http::Headers headers{{"Content-Type", "application/octet-stream"}};
  if (!excerpt.is_verified) http::mark_unverified(headers);
  co_return co_await exchange.reply(excerpt.is_verified ? 200 : 203, std::move(headers), std::move(excerpt.bytes));
}

}  // namespace

void add_imports_routes(http::Router& router, Imports& imports) {
  const api::Binder serve(router, std::ref(imports));
  serve(api::kBuildIndex.poll_import, serve_poll);
  serve(api::kBuildIndex.describe_import, serve_description);
  serve(api::kBuildIndex.excerpt, serve_excerpt);
}

std::string poll_target(const ImportRequest& request) {
  return fmt::format("/imports/{}?spelling={}&reference={:d}", http::path_escape(request.name.str()),
                     http::query_escape(request.spelling), request.takes_reference);
}

Result<Import> parse_poll(int status, std::string_view body) {
  if (status == 404) return fail(Code::kUnsupported, "the server does not report imports");
  const std::string_view state = body.substr(0, body.find(' '));
  const auto found = std::ranges::find(kStateNames, state);
  if (status != 200 || found == kStateNames.end()) return std::unexpected(http::error_from(status, body, "import"));
  return Import{static_cast<ImportState>(found - kStateNames.begin()),
                std::string(body.substr(std::min(state.size() + 1, body.size())))};
}

std::string description_target(const QualifiedTag& name) {
  return fmt::format("/imports/{}/description", http::path_escape(name.str()));
}

std::string excerpt_target(const Repository& repository, const Digest& digest, http::Range range) {
  return fmt::format("/excerpts/{}/{}?bytes={}-{}", http::path_escape(repository.str()), digest.str(), range.offset,
                     range.offset + range.length - 1);
}

Result<Excerpt> parse_excerpt(int status, std::string body, http::Range range) {
  if (status != 200 && status != 203) return std::unexpected(http::error_from(status, body, "range"));
  if (body.size() != range.length)
    return fail(Code::kProtocol, "the node sent {} of {} bytes", body.size(), range.length);
  return Excerpt{std::move(body), status == 200};
}

}  // namespace kraken::hub
