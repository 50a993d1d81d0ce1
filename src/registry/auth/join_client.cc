#include "src/registry/auth/join_client.h"

#include <utility>

#include "config/host.h"
#include "config/tls.h"
#include "http/client.h"
#include "src/net/x509.h"

namespace kraken::access {

net::Task<http::Answer> send_to_join(net::FilePool& pool, net::HostPort node, api::Request request,
                                     std::shared_ptr<const net::TlsClient> tls) {
  http::Client client(pool);  // a connection that was not verified must not carry a later request
  http::ClientRequest sent{.method = request.method,
                           .host = node.host,
                           .port = node.port,
                           .tls = std::move(tls),
                           .target = request.target,
                           .headers = std::move(request.headers),
                           .body = std::move(request.body)};
  sent.timeout = request.timeout_or(sent.timeout);
  const std::string name = config::host_with_port(node.host, node.port);
  auto response = co_await client.send(std::move(sent));
  if (!response) co_return std::unexpected(std::move(response).error().within(name));
  http::Answer answer{.status = response->status, .headers = response->headers, .body = {}};
  KR_CO_TRY(answer.body, co_await response->read_all(request.limits.response_bytes));
  if (answer.status == 200) co_return answer;
  if (answer.status == 404)
    co_return fail(Code::kUnsupported, "{} does not serve {}; check that it is the {} port of a node", name,
                   request.target, request.ports.has(http::Port::kAdminPort) ? "admin" : "registry");
  // The node's message has a remedy, which must not be abbreviated.
  co_return fail(api::error_of(answer, name).code, "{}: {:.1000}", name, answer.body.substr(0, answer.body.find('\n')));
}

std::unexpected<Error> not_a_node(const net::HostPort& node) {
  return fail(Code::kProtocol, "{} did not return a JSON object; check that it is a Kraken node",
              config::host_with_port(node.host, node.port));
}

net::Task<ShownAuthority> ask_for_authority(net::FilePool& pool, net::HostPort node,
                                            api::Typed<void, api::Authority> route) {
  KR_CO_TRY(const auto onlooker, net::TlsClient::make_onlooker());
  KR_CO_TRY(const api::Authority answer, co_await ask_to_join(pool, node, route(), onlooker));
  ShownAuthority shown;
  shown.server = config::host_with_port(node.host, node.port);
  shown.certificate = {.path = "the CA certificate of " + shown.server, .text = answer.authority};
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
