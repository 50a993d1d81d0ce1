#include "consensus/group/runtime/tls_links.h"

#include "src/net/dial.h"
#include "src/net/x509.h"

namespace kraken::group {
namespace {

constexpr Duration kTlsHandshakeTimeout = std::chrono::seconds(5);

/// Without a certificate that says which node this is there is no TLS between nodes.
bool has_identity(const net::Certificates* own) { return own != nullptr && !own->identity().empty(); }

/// That of another node of the same cluster.
std::string identity_of(const std::string& label, const net::Certificates& own) {
  const std::string mine = own.identity();
  return mine.substr(0, mine.rfind('/') + 1) + label;
}

std::string shown_identity(const net::Stream& stream) {
  const auto facts = net::read_certificates({.path = "the peer's certificate", .text = stream.shown()});
  return facts ? facts->front().identity : std::string();
}

std::string why_not(const net::Stream& stream, const std::string& label, const net::Certificates& own) {
  if (!stream.is_certified()) return "it presented no valid certificate";
  const std::string shown = shown_identity(stream);
  const std::string wanted = identity_of(label, own);
  return shown == wanted ? std::string() : fmt::format("its certificate identifies \"{}\", expected {}", shown, wanted);
}

}  // namespace

net::Task<net::Stream> dial(const net::Certificates* own, Member to, Duration timeout) {
  KR_CO_TRY(net::Socket socket, co_await net::dial(to.host, to.port, timeout));
  net::Stream stream(std::move(socket));
  const auto client = has_identity(own) ? own->client() : nullptr;
  if (client == nullptr) co_return std::move(stream);
  net::Watchdog watchdog(stream.socket());
  watchdog.arm(kTlsHandshakeTimeout);
  const auto secured = co_await stream.secure(*client, to.host, &watchdog);
  if (secured) {
    if (const std::string why = why_not(stream, to.label, *own); !why.empty())
      co_return fail(Code::kDenied, "cannot authenticate {}:{} as {}: {}", to.host, to.port, to.label, why);
    co_return std::move(stream);
  }
  // One of a release before TLS closes at once.
  const bool is_refused = secured.error().code == Code::kClosed || secured.error().code == Code::kProtocol;
  if (!is_refused || !own->dials_plain()) co_return std::unexpected(secured.error());
  KR_CO_TRY(net::Socket plain, co_await net::dial(to.host, to.port, timeout));
  co_return net::Stream(std::move(plain));
}

net::Task<void> begin_tls(const net::Certificates* own, net::Stream& stream) {
  const auto server = has_identity(own) ? own->server() : nullptr;
  if (server == nullptr) co_return Result<>{};
  net::Watchdog watchdog(stream.socket());
  watchdog.arm(kTlsHandshakeTimeout);
  KR_CO_TRY(const bool is_secure, co_await stream.begins_with_tls(&watchdog));
  if (!is_secure) co_return Result<>{};
  co_return co_await stream.secure(*server, &watchdog, net::TlsVersions::kFrom13);
}

std::string objection_to(const net::Certificates* own, const net::Stream& stream, const std::string& label) {
  if (!has_identity(own)) return {};
  if (stream.has_tls()) return why_not(stream, label, *own);
  if (own->takes_plain()) return {};
  return "it connected without TLS, which is only accepted with tls.server.disabled";
}

}  // namespace kraken::group
