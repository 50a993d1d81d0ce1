#include "src/node/replication/server.h"

#include "storage/backend/http_service.h"

namespace kraken::replication {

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

backend::UploadSession Server::upload_to(const Repository& repository) {
  const auto send = [this, name = repository.str()](http::ClientRequest request) {
    return ask_well(std::move(request), name);
  };
  return {send, options_.address, path(repository, "blobs/uploads/")};
}

}  // namespace kraken::replication
