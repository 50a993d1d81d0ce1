#include "src/agent/unpack/docker.h"

#include <algorithm>
#include <boost/asio/write.hpp>
#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/agent/unpack/socket.h"
#include "src/core/json_text.h"

namespace kraken::unpack {
namespace {

constexpr std::size_t kKeptBytes = 1 << 20;  // of the start and of the end of a response; progress lines lie between

struct DockerReply {
  std::string head;
  std::string body;
  bool has_status(std::string_view code) const { return head.size() > 9 && head.substr(9).starts_with(code); }
  std::string status() const { return head.substr(0, head.find("\r\n")); }
};

/// With HTTP/1.0, so that the response ends with the connection.
net::Task<DockerReply> send_to_docker(std::string path, std::string method, std::string target) {
  KR_CO_TRY(LocalSocket socket, co_await connect_to(path));
  const std::string request =
      fmt::format("{} {} HTTP/1.0\r\nHost: docker\r\nX-Registry-Auth: \r\nContent-Length: 0\r\n\r\n", method, target);
  const auto [write_ec, sent] = co_await boost::asio::async_write(socket, boost::asio::buffer(request), net::kTuple);
  if (write_ec) co_return std::unexpected(net::error_of(write_ec, "write to " + path));
  std::string response;
  for (std::string part(64 << 10, '\0');;) {
    const auto [ec, size] = co_await socket.async_read_some(boost::asio::buffer(part), net::kTuple);
    if (ec == boost::asio::error::eof) break;
    if (ec) co_return std::unexpected(net::error_of(ec, "read from " + path));
    if (response.append(part, 0, size).size() > 3 * kKeptBytes) response.erase(kKeptBytes, kKeptBytes);
  }
  const std::size_t end = response.find("\r\n\r\n");
  if (end == std::string::npos) co_return fail(Code::kProtocol, "{} sent no HTTP response", path);
  co_return DockerReply{response.substr(0, end + 2), response.substr(end + 4)};
}

/// "1.41", from the response to GET /_ping; empty if that has none.
std::string offered_version(std::string head) {
  constexpr std::string_view kName = "\r\napi-version:";
  std::ranges::transform(head, head.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  const std::size_t at = head.find(kName);
  if (at == std::string::npos) return "";
  std::string version = head.substr(at + kName.size());
  version.resize(version.find("\r\n"));
  std::erase(version, ' ');
  return version.find_first_not_of("0123456789.") == std::string::npos ? version : "";
}

net::Task<DockerReply> call_docker(DockerEndpoint docker, std::string method, std::string target) {
  KR_CO_TRY(const DockerReply ping, co_await send_to_docker(docker.socket, "GET", "/_ping"));
  if (std::string offered = offered_version(ping.head); !offered.empty()) docker.version = std::move(offered);
  co_return co_await send_to_docker(docker.socket, std::move(method), "/v" + docker.version + target);
}

std::unexpected<Error> refusal_in(const DockerReply& reply) {
  return fail(Code::kIo, "{}: {}", reply.status(), reply.body.substr(0, 1000));
}

}  // namespace

net::Task<std::string> docker_image_directory(DockerEndpoint docker) {
  KR_CO_TRY(const DockerReply reply, co_await call_docker(std::move(docker), "GET", "/info"));
  if (!reply.has_status("200")) co_return refusal_in(reply);
  const auto info = nlohmann::json::parse(reply.body, nullptr, false);
  std::string directory = info.is_object() ? text_at(info, "DockerRootDir") : "";
  if (directory.empty()) co_return fail(Code::kProtocol, "the response to /info has no DockerRootDir");
  co_return directory;
}

net::Task<bool> docker_has_image(DockerEndpoint docker, std::string image) {
  KR_CO_TRY(const DockerReply reply, co_await call_docker(std::move(docker), "GET", "/images/" + image + "/json"));
  if (!reply.has_status("200") && !reply.has_status("404")) co_return refusal_in(reply);
  co_return reply.has_status("200");
}

net::Task<> docker_pull(DockerEndpoint docker, std::string name, std::string reference) {
  std::string target =
      fmt::format("/images/create?fromImage={}&tag={}", http::query_escape(name), http::query_escape(reference));
  KR_CO_TRY(const DockerReply reply, co_await call_docker(std::move(docker), "POST", std::move(target)));
  if (!reply.has_status("200")) co_return refusal_in(reply);
  // A pull that fails later says so in its stream of JSON lines.
  if (const std::size_t at = reply.body.rfind("\"error\":"); at != std::string::npos)
    co_return fail(Code::kIo, "{}", reply.body.substr(at, std::min(reply.body.find('\n', at) - at, std::size_t{1000})));
  co_return Result<>();
}

}  // namespace kraken::unpack
