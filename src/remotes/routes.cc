#include "src/remotes/routes.h"

#include <nlohmann/json.hpp>

namespace kraken::remotes {
namespace {

std::string line(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

net::Task<void> replicate(Comparison& comparison, http::Exchange& exchange) {
  const std::string remote = exchange.request().query("remote").value_or("");
  const std::string dry_run = exchange.request().query("dry_run").value_or("false");
  if (dry_run != "true" && dry_run != "false")
    co_return fail(Code::kInvalidArgument, "invalid dry_run \"{:.20}\": expected true or false", dry_run);
  const bool adds_tasks = dry_run == "false";
  // The first page before the head: whatever is wrong from the start gets a status of its own.
  KR_CO_TRY(auto page, co_await comparison.next(remote, Place(), adds_tasks));
  KR_CO_CHECK(co_await exchange.start(200, {{"Content-Type", "application/x-ndjson"}}, std::nullopt));
  std::size_t compared = 0;
  std::size_t different = 0;
  for (;;) {
    compared += page.compared;
    different += page.differences.size();
    std::string lines;
    for (const Difference& one : page.differences)
      lines += line({{"value", one.value}, {"here", one.here}, {"there", one.there}});
    if (!lines.empty()) KR_CO_CHECK(co_await exchange.write(lines));
    if (!page.next) break;
    auto further = co_await comparison.next(remote, *std::move(page.next), adds_tasks);
    if (!further) {
      KR_CO_CHECK(co_await exchange.write(line({{"error", further.error().detail}})));
      co_return co_await exchange.finish();
    }
    page = *std::move(further);
  }
  KR_CO_CHECK(co_await exchange.write(line({{"compared", compared}, {"different", different}})));
  co_return co_await exchange.finish();
}

}  // namespace

void add_routes(http::Router& router, Comparison& comparison) {
  router.add(http::Method::kPost, "/replicate", http::Need::a_node(),
             [&comparison](http::Exchange& exchange) { return replicate(comparison, exchange); });
}

}  // namespace kraken::remotes
