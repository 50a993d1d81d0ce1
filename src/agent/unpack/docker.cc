#include "src/agent/unpack/docker.h"

#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/client.h"
#include "http/errors.h"
#include "http/url.h"
#include "src/agent/unpack/cri.h"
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

nlohmann::json object_at(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_object() ? *found : nlohmann::json::object();
}

/// Whether the engine, by its /info, keeps images in containerd rather than below its own root directory.
bool uses_containerd_store(const nlohmann::json& info) {
  const auto status = info.find("DriverStatus");
  return status != info.end() && std::any_of(status->begin(), status->end(), [](const nlohmann::json& pair) {
           return pair.is_array() && !pair.empty() && pair.front() == "driver-type";
         });
}

/// Empty unless this line of a pull's progress reports a failure.
std::string failure_in(const std::string& line) {
  const auto event = json_or_null(line);
  if (!event.is_object() || !(event.contains("errorDetail") || event.contains("error"))) return "";
  std::string message = text_at(object_at(event, "errorDetail"), "message");
  if (message.empty()) message = text_at(event, "error");
  return message.empty() ? line : message;
}

}  // namespace

net::Task<std::string> docker_image_directory(DockerEndpoint docker) {
  KR_CO_TRY(auto response, co_await call_docker(std::move(docker), http::Method::kGet, "/info"));
  KR_CO_CHECK(co_await check_status(response));
  KR_CO_TRY(const std::string body, co_await response.read_all(kReplyBytesMax));
  const auto info = json_or_null(body);
  std::string directory = info.is_object() ? text_at(info, "DockerRootDir") : "";
  if (directory.empty()) co_return fail(Code::kProtocol, "the response to /info has no DockerRootDir");
  if (!uses_containerd_store(info)) co_return directory;

  std::string socket = text_at(object_at(info, "Containerd"), "Address");
  if (socket.empty()) socket = kContainerdSocket;  // before API 1.46
  const auto root = co_await containerd_root(socket);
  if (root) co_return (*root / ("io.containerd.snapshotter.v1." + text_at(info, "Driver"))).string();
  if (root.error().code != Code::kUnavailable) co_return std::unexpected(root.error().within(socket));
  // A container may lack that socket. A containerd that the engine has started is below the engine's directory.
  co_return socket.contains("/docker/containerd/") ? directory : std::string("/var/lib/containerd");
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
    if (const std::string failure = failure_in(line); !failure.empty())
      co_return fail(Code::kIo, "{}", failure.substr(0, kShownBytesMax));
  }
}

}  // namespace kraken::unpack
