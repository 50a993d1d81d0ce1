#include "tools/caller.h"

#include <unistd.h>

#include <algorithm>
#include <tuple>
#include <vector>

#include "config/host.h"
#include "src/api/registry.h"
#include "src/net/dial.h"
#include "src/net/resolver.h"
#include "tools/access/sso.h"
#include "tools/client/proxies.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kBodyBytesMax = 64 << 20;
constexpr std::size_t kBufferBytes = 256 << 10;

net::Task<Reply> whole(http::Client& client, http::ClientRequest request) {
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(request)));
  Reply reply{.status = response.status, .headers = response.headers, .body = {}};
  KR_CO_TRY(reply.body, co_await response.read_all(kBodyBytesMax));
  co_return reply;
}

net::Task<Reply> streamed(http::Client& client, http::ClientRequest request, const std::function<Result<>(std::string_view)>& each) {
  KR_CO_TRY(http::ClientResponse response, co_await client.send(std::move(request)));
  Reply reply{.status = response.status, .headers = response.headers, .body = {}};
  if (response.status != 200) {
    KR_CO_TRY(reply.body, co_await response.read_all(kBodyBytesMax));
    co_return reply;
  }
  std::vector<char> buffer(kBufferBytes);
  for (;;) {
    KR_CO_TRY(const std::size_t bytes, co_await response.read(buffer));
    if (bytes == 0) co_return reply;
    KR_CO_CHECK(each({buffer.data(), bytes}));
  }
}

}  // namespace

Caller::Caller(net::Servers servers)
    : servers_(servers),
      loop_("tool"),
      pool_(1, 64),
      client_(pool_) {}

void Caller::use(client::Scheme scheme) {
  if (std::exchange(scheme_, scheme) == scheme) return;
  login_.reset();
  tls_.clear();
}

bool Caller::is_proxied(const Target& target) {
  const auto [known, is_new] = proxied_.try_emplace(config::host_with_port(target.host, target.port));
  if (is_new) known->second = client::needs_proxy(target);
  return known->second;
}

Result<Reply> Caller::run(http::ClientRequest request, const How& how) {
  if (is_proxied({request.host, request.port})) return net::block_on(loop_.executor(), how(proxy_client_, std::move(request)));
  // A slow name server must not use up the time for the handshake. The request reports a failure.
  std::ignore = net::block_on(loop_.executor(), net::resolver().addresses(request.host, request.dial_timeout));
  return net::block_on(loop_.executor(), how(client_, std::move(request)));
}

Result<Reply> Caller::send(http::ClientRequest request, const How& how) {
  if (request.tls) return run(std::move(request), how);
  const Target target{request.host, request.port, scheme_};
  if (!login_ || login_host_ != request.host) {
    login_ = login_for(target);
    if (!login_) login_ = login_of_cluster(target);
    login_host_ = request.host;
    login_tls_ = nullptr;
  }
  if (login_) {
    KR_CHECK(refresh(*login_));
    login_ca_ = login_->ca;
    if (!login_tls_) {
      KR_TRY(login_tls_, tls_for(*login_));
    }
    http::ClientRequest authorized = request;
    authorized.tls = login_tls_;
    authorized.headers.set("Authorization", login_->authorization);
    auto reply = run(std::move(authorized), how);
    if (!reply) reply.error() = target.explain(reply.error());
    // kDenied: not a node, so nothing was sent. It may be an agent on the same host.
    if (reply || reply.error().code != Code::kDenied || servers_ == net::Servers::kNamed) return reply;
  }
  auto reply = send_without_login(target, std::move(request), how);
  if (!reply) reply.error() = target.explain(reply.error());
  return reply;
}

Result<Reply> Caller::send_without_login(const Target& target, http::ClientRequest request, const How& how) {
  const std::string address = config::host_with_port(target.host, target.port);
  if (!tls_.contains(address)) {
    KR_TRY(auto tls, tls_to(target, servers_, login_ca_));
    tls_[address] = std::move(tls);
  }
  request.tls = tls_[address];
  request.is_to_member = true;
  request.may_be_plain = target.may_fall_back();
  auto reply = run(request, how);
  // After such an error, nothing was sent.
  if (reply || !request.tls || !target.may_be_balancer(reply.error())) return reply;
  KR_TRY(const auto by_host_name, tls_by_host_name(cli_tls().cas));
  request.tls = by_host_name;
  request.may_be_plain = false;
  auto balanced = run(std::move(request), how);
  if (!balanced && target.may_be_balancer(balanced.error())) return reply;
  if (balanced) tls_[address] = by_host_name;
  return balanced;
}

std::optional<Login> Caller::login_of_cluster(const Target& target) {
  const std::string address = config::host_with_port(target.host, target.port);
  if (target.scheme == client::Scheme::kHttp || strangers_.contains(address)) return std::nullopt;
  for (const Login& login : logins_for_other_nodes()) {
    const auto tls = tls_for(login);
    if (!tls) continue;
    http::ClientRequest probe;
    probe.host = target.host;
    probe.port = target.port;
    probe.target = api::kProbes.health.path;
    probe.tls = *tls;
    probe.timeout = std::chrono::seconds(5);
    const auto reply = call(std::move(probe));
    if (reply) return login;
    if (reply.error().code != Code::kDenied && !reply.error().detail.contains("TLS handshake: "))
      return std::nullopt;  // it may come back
  }
  strangers_.insert(address);
  return std::nullopt;
}

Result<> Caller::accepts(const Target& target, Duration timeout) {
  KR_CHECK(net::block_on(loop_.executor(), net::dial(target.host, target.port, timeout)));
  return {};
}

Result<> Caller::reaches(const Target& target, Duration timeout) {
  if (!is_proxied(target)) return accepts(target, timeout);
  // A proxy may agree to a tunnel before it has connected, so only the server's response counts.
  http::ClientRequest probe;
  probe.host = target.host;
  probe.port = target.port;
  probe.target = api::kProbes.health.path;
  probe.timeout = timeout;
  if (target.scheme != client::Scheme::kHttp) {
    KR_TRY(probe.tls, net::TlsClient::make_onlooker());
  }
  KR_CHECK(run(std::move(probe), whole));
  return {};
}

Result<Reply> Caller::call(http::ClientRequest request) {
  return send(std::move(request), whole);
}

Result<std::string> Caller::get(const std::string& host, std::uint16_t port, const std::string& target, Duration timeout) {
  http::ClientRequest request;
  request.host = host;
  request.port = port;
  request.target = target;
  request.timeout = timeout;
  KR_TRY(Reply reply, call(std::move(request)));
  if (reply.status != 200) return std::unexpected(error_of(reply, fmt::format("{}:{}", host, port)));
  return std::move(reply.body);
}

Result<Reply> Caller::fetch(http::ClientRequest request, std::function<Result<>(std::string_view)> each) {
  return send(std::move(request), [&](http::Client& client, http::ClientRequest ready) { return streamed(client, std::move(ready), each); });
}

Error error_of(const Reply& reply, std::string_view what) { return client::error_of(reply.status, reply.body, what); }

}  // namespace kraken::tools
