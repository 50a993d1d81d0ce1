#include "src/registry/hub/clients.h"

#include "src/registry/hub/responses.h"

namespace kraken::hub {
namespace {

/// Clients send the user's hub token to any endpoint. An agent would relay it to a node.
bool has_hub_token(const http::Operation& operation) {
  return operation.headers.first("Authorization").starts_with("Bearer hf_");
}

net::Task<http::Refusal> drop_hub_token(http::Operation& operation) {
  operation.headers.remove("Authorization");
  co_return std::nullopt;
}

net::Task<http::Refusal> with_error_code(net::Task<http::Refusal> deciding) {
  KR_CO_TRY(http::Refusal answer, co_await std::move(deciding));
  if (answer && (answer->status == 401 || answer->status == 403)) {
    const auto challenge = answer->headers.get("WWW-Authenticate");
    answer = refusal(answer->status, "GatedRepo", answer->body);
    if (challenge) answer->headers.add("WWW-Authenticate", *challenge);
  }
  co_return answer;
}

}  // namespace

http::Rules for_hub_clients(http::Rules rules) {
  for (http::Rule& rule : rules) {
    if (!rule.decide) continue;
    rule.decide = [decide = rule.decide](http::Operation& operation) {
      return operation.route.api == http::Api::kHub ? with_error_code(decide(operation)) : decide(operation);
    };
  }
  rules.insert(rules.begin(), {has_hub_token, drop_hub_token});
  return rules;
}

}  // namespace kraken::hub
