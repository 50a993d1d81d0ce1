#include "src/hub/imports.h"

#include <algorithm>

#include "http/errors.h"
#include "http/router.h"
#include "http/url.h"

namespace kraken::hub {
namespace {

constexpr std::array<std::string_view, 5> kStateNames{"ready", "running", "no_repository", "no_revision", "gated"};

net::Task<> serve_poll(http::Exchange& exchange, Imports& imports) {
  KR_CO_TRY(const auto name, QualifiedTag::parse(exchange.param(0)));
  KR_CO_TRY(const ImportState state, co_await imports.poll(name, exchange.request().query("spelling").value_or("")));
  co_return co_await exchange.reply(200, {{"Content-Type", "text/plain; charset=utf-8"}},
                                    std::string(kStateNames.at(std::to_underlying(state))));
}

}  // namespace

void add_imports_route(http::Router& router, Imports& imports) {
  router.add(http::Method::kGet, "/imports/<tag>", http::Need::right(http::Verb::kPull),
             [&imports](http::Exchange& exchange) { return serve_poll(exchange, imports); });
}

std::string poll_target(const QualifiedTag& name, const std::string& spelling) {
  return fmt::format("/imports/{}?spelling={}", http::path_escape(name.str()), http::query_escape(spelling));
}

Result<ImportState> parse_poll(int status, std::string_view body) {
  if (status == 404) return fail(Code::kUnsupported, "the node runs a release that does not report imports");
  const auto found = std::ranges::find(kStateNames, body);
  if (status != 200 || found == kStateNames.end()) return std::unexpected(http::error_from(status, body, "import"));
  return static_cast<ImportState>(found - kStateNames.begin());
}

}  // namespace kraken::hub
