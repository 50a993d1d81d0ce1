#include "src/node/replication/server.h"

#include "config/host.h"
#include "storage/backend/http_service.h"

namespace kraken::remotes {

http::ClientRequest request_of(http::Method method, std::string target) {
  http::ClientRequest request;
  request.method = method;
  request.target = std::move(target);
  return request;
}

net::Task<http::ClientResponse> Server::ask_well(http::ClientRequest request, std::string repository) {
  KR_CO_TRY(auto response, co_await ask(std::move(request), std::move(repository)));
  co_return co_await backend::accepted(std::move(response), host());
}

Result<std::string> Server::location_of(const http::ClientResponse& response, const std::string& target) const {
  KR_TRY(const http::Url base, http::resolve(options_.address, target));
  const auto url = http::resolve(base, response.headers.first("Location"));
  if (!url || !response.headers.has("Location"))
    return fail(Code::kProtocol, "{} started an upload without a valid Location header", host());
  return fmt::format("{}://{}{}", url->scheme, config::host_with_port(url->host, url->port), url->target);
}

}  // namespace kraken::remotes
