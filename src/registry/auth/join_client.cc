#include "src/registry/auth/join_client.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "config/host.h"
#include "config/tls.h"
#include "http/client.h"
#include "http/errors.h"
#include "src/core/json_text.h"
#include "src/net/x509.h"

namespace kraken::access {

net::Task<nlohmann::json> ask_to_join(net::FilePool& pool, net::HostPort node, http::Route route,
                                      std::shared_ptr<const net::TlsClient> tls, std::string body) {
  constexpr std::size_t kResponseBytesMax = 1 << 20;
  http::Client client(pool);  // a connection that was not verified must not carry a later request
  http::ClientRequest request{.method = body.empty() ? http::Method::kGet : http::Method::kPost,
                              .host = node.host,
                              .port = node.port,
                              .tls = std::move(tls),
                              .target = std::string(route.path),
                              .headers = {{"Content-Type", "application/json"}},
                              .body = std::move(body),
                              .timeout = kJoinTryMax};
  const std::string name = config::host_with_port(node.host, node.port);
  auto response = co_await client.send(std::move(request));
  if (!response) co_return std::unexpected(std::move(response).error().within(name));
  KR_CO_TRY(const std::string text, co_await response->read_all(kResponseBytesMax));
  if (response->status == 404)
    co_return fail(Code::kUnsupported, "{} does not serve {}; check that it is the {} port of a node", name, route.path,
                   route.ports.has(http::Port::kAdminPort) ? "admin" : "registry");
  if (response->status != 200)
    co_return fail(http::code_of(response->status), "{}: {:.1000}", name, text.substr(0, text.find('\n')));
  nlohmann::json answer = nlohmann::json::parse(text, nullptr, false);
  if (!answer.is_object())
    co_return fail(Code::kProtocol, "{} did not return a JSON object; check that it is a Kraken node", name);
  co_return answer;
}

net::Task<ShownAuthority> ask_for_authority(net::FilePool& pool, net::HostPort node, http::Route route) {
  KR_CO_TRY(const auto onlooker, net::TlsClient::make_onlooker());
  KR_CO_TRY(const nlohmann::json answer, co_await ask_to_join(pool, node, route, onlooker));
  ShownAuthority shown;
  shown.server = config::host_with_port(node.host, node.port);
  shown.certificate = {.path = "the CA certificate of " + shown.server, .text = text_at(answer, "authority")};
  KR_CO_TRY(const auto facts, net::read_certificates(shown.certificate));
  // The fingerprint covers one certificate, and all of them would be trusted.
  if (facts.size() != 1)
    co_return fail(Code::kDenied, "{} presented {} CA certificates instead of one, so no secret was sent", shown.server,
                   facts.size());
  shown.fingerprint = facts.front().fingerprint;
  const net::TlsFiles trusted{.certificate = {}, .key = {}, .passphrase = {}, .authorities = {shown.certificate}};
  KR_CO_TRY(shown.tls, net::TlsClient::make(trusted, false, config::kNodesName));
  co_return shown;
}

Result<> check_against_token(const ShownAuthority& shown, const JoinToken& token) {
  if (shown.fingerprint == token.authority) return {};
  return fail(
      Code::kDenied,
      "{} is not in the cluster that issued the token, so the token was not sent: its CA has SHA-256 fingerprint {}",
      shown.server, shown.fingerprint);
}

}  // namespace kraken::access
