#include "src/node/health/process.h"

#include "http/request_info.h"
#include "src/api/binder.h"
#include "src/api/registry.h"
#include "src/base/vitals.h"
#include <ranges>

namespace kraken::health {
namespace {

net::Task<void> answer(http::Exchange& exchange, Result<> state, std::string note = {}) {
  if (!state) return api::failure({Code::kUnavailable, state.error().detail + "\n"});
  return api::reply_text(exchange, note.empty() ? "OK\n" : "OK\n" + note + "\n");
}

/// Without the series of tokens, and of teams whose names the caller may not list.
std::string visible_series(const http::RequestHead& head, std::string page) {
  if (may(head, http::Verb::kList, http::kEveryRepository)) return page;
  constexpr std::string_view kTeam = "{team=\"";
  std::string visible;
  for (const auto part : std::views::split(page, '\n')) {
    const std::string_view line(part);
    const auto label = line.find(kTeam);
    const std::string_view rest = label == std::string_view::npos ? "" : line.substr(label + kTeam.size());
    const std::string_view team = rest.substr(0, rest.find('"'));
    const bool is_visible = team.empty() ? !line.empty() && !line.contains("{token=\"")
                                         : may(head, http::Verb::kList, team) || may(head, http::Verb::kAdmin, team);
    if (is_visible) visible.append(line).push_back('\n');
  }
  return visible;
}

net::Task<void> metrics_page(http::Exchange& exchange, const std::function<void()>& measure) {
  if (measure) measure();
  http::Headers headers{{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}};
  return exchange.reply(200, std::move(headers), visible_series(exchange.request(), vitals::scrape()));
}

}  // namespace

void add_process_routes(http::Router& router, Health health) {
  const auto live = [check = health.live](http::Exchange& exchange) { return answer(exchange, check ? check() : Result<>{}); };
  const auto ready = [check = health.ready ? health.ready : health.live, note = health.note](http::Exchange& exchange) {
    return answer(exchange, check ? check() : Result<>{}, note ? note() : std::string());
  };
  for (const auto& route : {api::kProbes.node_livez, api::kProbes.node_health}) router.add(route, live);
  for (const auto& route : {api::kProbes.node_readyz, api::kProbes.node_readiness}) router.add(route, ready);
  router.add(api::kProbes.metrics, [measure = health.measure](http::Exchange& exchange) { return metrics_page(exchange, measure); });
}

}  // namespace kraken::health
