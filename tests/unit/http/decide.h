#pragma once
// Applies rules to a request without a server.

#include "http/errors.h"
#include "http/rules.h"
#include "src/net/loop.h"

namespace kraken::test {

/// With the route's first method.
inline http::RequestHead request_to(const http::Route& route, std::vector<std::string> captures,
                                    std::string query = "") {
  http::RequestHead head;
  head.method = *std::ranges::find_if(http::kMethods, [&](http::Method one) { return route.methods.has(one); });
  head.method_name = http::name_of(head.method);
  head.query_string = std::move(query);
  head.take_route(route, std::move(captures));
  return head;
}

/// The status of the first refusal or error, or 200.
inline int decide(net::Executor loop, const http::Rules& rules, http::Operation& operation) {
  for (const http::Rule& rule : rules) {
    if (!rule.applies(operation)) continue;
    const auto refusal = net::block_on(loop, rule.decide(operation));
    if (!refusal) return http::status_of(refusal.error().code);
    if (*refusal) return (*refusal)->status;
  }
  return 200;
}

}  // namespace kraken::test
