#include "src/agent/unpack/docker.h"

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "http/client.h"
#include "http/errors.h"
#include "http/url.h"
#include "src/agent/unpack/socket.h"
#include "src/base/json.h"
#include "src/core/json_text.h"

namespace kraken::unpack {
namespace {

constexpr std::size_t kReplyBytesMax = 2 << 20;  // of a whole body, or of one line of a pull's progress
constexpr std::size_t kShownBytesMax = 1000;

net::Task<http::ClientResponse> send_to_docker(std::string path, http::Method method, std::string target) {
  KR_CO_TRY(LocalSocket local, co_await connect_to(path));
  // The client's socket type is TCP's, but it needs only a stream.
  net::Socket socket(co_await boost::asio::this_coro::executor);
  boost::system::error_code ec;
  const int fd = local.release(ec);
  if (!ec) socket.assign(boost::asio::ip::tcp::v4(), fd, ec);
  if (ec) {
    if (fd >= 0) ::close(fd);
    co_return std::unexpected(net::error_of(ec, "connect to " + path));
  }

  http::ClientRequest request;
  request.method = method;
  request.host = "docker";
  request.port = 80;
  request.target = std::move(target);
  request.headers.set("X-Registry-Auth", "");
  request.timeout = request.idle_timeout = std::chrono::hours(24);  // The callers set the deadlines.
  auto response = co_await http::Client::send_over(std::move(socket), std::move(request));
  if (!response) co_return std::unexpected(response.error().within(path));
  co_return response;
}

/// Uses the version of the API that the engine offers, if it names one.
net::Task<http::ClientResponse> call_docker(DockerEndpoint docker, http::Method method, std::string target) {
  KR_CO_TRY(auto ping, co_await send_to_docker(docker.socket, http::Method::kGet, "/_ping"));
  KR_CO_CHECK(co_await ping.read_all(kReplyBytesMax));
  const std::string_view offered = ping.headers.first("Api-Version");
  if (!offered.empty() && offered.find_first_not_of("0123456789.") == std::string_view::npos) docker.version = offered;
  co_return co_await send_to_docker(docker.socket, method, "/v" + docker.version + target);
}

/// Any status but 200 is kIo.
net::Task<> check_status(http::ClientResponse& response) {
  if (response.status == 200) co_return Result<>();
  KR_CO_TRY(const std::string body, co_await response.read_all(kReplyBytesMax));
  co_return fail(Code::kIo, "HTTP {} {}: {}", response.status, http::reason_of(response.status),
                 body.substr(0, kShownBytesMax));
}

}  // namespace

net::Task<std::string> docker_image_directory(DockerEndpoint docker) {
  KR_CO_TRY(auto response, co_await call_docker(std::move(docker), http::Method::kGet, "/info"));
  KR_CO_CHECK(co_await check_status(response));
  KR_CO_TRY(const std::string body, co_await response.read_all(kReplyBytesMax));
  const auto info = json_or_null(body);
  std::string directory = info.is_object() ? text_at(info, "DockerRootDir") : "";
  if (directory.empty()) co_return fail(Code::kProtocol, "the response to /info has no DockerRootDir");
  co_return directory;
}

net::Task<bool> docker_has_image(DockerEndpoint docker, std::string image) {
  KR_CO_TRY(auto response, co_await call_docker(std::move(docker), http::Method::kGet, "/images/" + image + "/json"));
  if (response.status == 404) co_return false;
  KR_CO_CHECK(co_await check_status(response));
  co_return true;
}

net::Task<> docker_pull(DockerEndpoint docker, std::string name, std::string reference) {
  std::string target =
      fmt::format("/images/create?fromImage={}&tag={}", http::query_escape(name), http::query_escape(reference));
  KR_CO_TRY(auto response, co_await call_docker(std::move(docker), http::Method::kPost, std::move(target)));
  KR_CO_CHECK(co_await check_status(response));
  // A pull that fails later says so in its stream of JSON lines.
  for (;;) {
    KR_CO_TRY(const std::string line, co_await response.read_line(kReplyBytesMax));
    if (line.empty()) co_return Result<>();
    if (const std::size_t at = line.rfind("\"error\":"); at != std::string::npos)
      co_return fail(Code::kIo, "{}", line.substr(at, kShownBytesMax));
  }
}

}  // namespace kraken::unpack
