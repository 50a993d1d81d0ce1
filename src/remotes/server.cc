#include "src/remotes/server.h"

#include "storage/backend/http_service.h"

namespace kraken::remotes {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLoginsMax = 1000;
constexpr std::size_t kRefusalBytesMax = 64 << 10;

}  // namespace

http::ClientRequest request_of(http::Method method, std::string target) {
  http::ClientRequest request;
  request.method = method;
  request.target = std::move(target);
  return request;
}

void Server::address(http::ClientRequest& request) const {
  request.host = options_.address.host;
  request.port = options_.address.port;
  request.tls = tls();
  // Times are for silence, never for length: a blob may take an hour.
  request.dial_timeout = 5s;
  request.idle_timeout = 30s;
}

net::Task<http::ClientResponse> Server::greet() {
  auto request = request_of(http::Method::kGet, "/v2/");
  address(request);
  KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
  KR_CO_CHECK(co_await response.read_all(kRefusalBytesMax));
  co_return std::move(response);
}

std::string Server::login_of(const std::string& repository) const {
  const auto login = known_.find(repository);
  const bool lasts = login != known_.end() && login->second.until > system_clock().monotonic();
  return lasts ? login->second.authorization : std::string();
}

net::Task<std::string> Server::log_in(const http::ClientResponse& refused, std::string repository) {
  KR_CO_TRY(auto made, co_await registry_.log_in(refused, repository));
  std::string authorization = made.authorization;
  if (known_.size() >= kLoginsMax) known_.clear();
  known_.insert_or_assign(std::move(repository), std::move(made));
  co_return authorization;
}

net::Task<http::ClientResponse> Server::ask(http::ClientRequest request, std::string repository) {
  address(request);
  const bool is_repeatable = !std::holds_alternative<http::BodySource>(request.body);
  std::string login = login_of(repository);
  if (login.empty() && !is_repeatable && known_.contains(repository)) {
    KR_CO_TRY(const auto greeted, co_await greet());
    if (greeted.status == 401) {
      KR_CO_TRY(login, co_await log_in(greeted, repository));
    }
  }
  if (!login.empty()) request.headers.set("Authorization", login);
  http::ClientRequest again = request;
  KR_CO_TRY(auto response, co_await client_.send(std::move(request)));
  if (response.status != 401) co_return std::move(response);
  KR_CO_TRY(login, co_await log_in(response, std::move(repository)));
  if (!is_repeatable) co_return std::move(response);
  again.headers.set("Authorization", login);
  KR_CO_CHECK(co_await response.read_all(kRefusalBytesMax));
  co_return co_await client_.send(std::move(again));
}

net::Task<http::ClientResponse> Server::ask_well(http::ClientRequest request, std::string repository) {
  KR_CO_TRY(auto response, co_await ask(std::move(request), std::move(repository)));
  co_return co_await backend::accepted(std::move(response), host());
}

Result<std::string> Server::target_of(const http::ClientResponse& response) const {
  const std::string location(response.headers.first("Location"));
  if (location.starts_with('/')) return location;
  const auto url = http::parse_url(location);
  if (!url) return fail(Code::kProtocol, "{} started an upload without a valid Location header", host());
  if (url->host != options_.address.host || url->port != options_.address.port)
    return fail(Code::kDenied, "{} returned an upload location on a different server, {}:{}, which is not allowed",
                host(), url->host, url->port);
  return url->target;
}

}  // namespace kraken::remotes
