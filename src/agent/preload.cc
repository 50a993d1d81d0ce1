#include "src/agent/preload.h"

#include <algorithm>
#include <vector>

#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include "http/url.h"
#include "src/net/program.h"
#include "src/net/deadline.h"

namespace kraken::agent {

namespace asio = boost::asio;

namespace {

constexpr std::size_t kAnswerBytesMax = 4u << 20;  // docker's progress lines; more are read and dropped

struct Reply {
  std::string head;
  std::string body;
  bool ok() const { return head.starts_with("HTTP/1.0 200") || head.starts_with("HTTP/1.1 200"); }
  std::string status() const { return head.substr(0, head.find("\r\n")); }
};

/// With HTTP/1.0, so that the answer ends with the connection.
net::Task<Reply> ask(std::string path, std::string method, std::string target) {
  auto executor = co_await asio::this_coro::executor;
  asio::local::stream_protocol::socket socket(executor);
  const asio::local::stream_protocol::endpoint endpoint(path);
  auto [connect_ec] = co_await socket.async_connect(endpoint, net::kTuple);
  if (connect_ec) co_return std::unexpected(net::error_of(connect_ec, "docker pull: dial unix " + path));
  const std::string request = fmt::format("{} {} HTTP/1.0\r\nHost: docker\r\nX-Registry-Auth: \r\nContent-Length: 0\r\n\r\n", method, target);
  auto [write_ec, written] = co_await asio::async_write(socket, asio::buffer(request), net::kTuple);
  if (write_ec) co_return std::unexpected(net::error_of(write_ec, "docker pull: send request"));
  std::string answer;
  std::string part(64 * 1024, '\0');
  for (;;) {
    auto [ec, n] = co_await socket.async_read_some(asio::buffer(part), net::kTuple);
    if (ec == asio::error::eof) break;
    if (ec) co_return std::unexpected(net::error_of(ec, "docker pull: read response"));
    if (answer.size() < kAnswerBytesMax) answer.append(part, 0, n);
  }
  const std::size_t end = answer.find("\r\n\r\n");
  if (end == std::string::npos) co_return Reply{answer, {}};
  co_return Reply{answer.substr(0, end + 2), answer.substr(end + 4)};
}

/// "1.41", as GET /_ping says it; "" where it does not.
std::string offered_version(const Reply& ping) {
  constexpr std::string_view kName = "api-version:";
  std::string head = ping.head;
  std::ranges::transform(head, head.begin(), [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c; });
  const std::size_t at = head.find("\r\n" + std::string(kName));
  if (at == std::string::npos) return "";
  std::string version = head.substr(at + 2 + kName.size());
  version.resize(version.find("\r\n"));
  std::erase(version, ' ');
  const bool plain = !version.empty() && version.find_first_not_of("0123456789.") == std::string::npos;
  return plain ? version : "";
}

net::Task<void> pull(std::string path, std::string version, std::string image) {
  KR_CO_TRY(const Reply ping, co_await ask(path, "GET", "/_ping"));
  if (const std::string offered = offered_version(ping); !offered.empty()) version = offered;
  KR_CO_TRY(const Reply reply, co_await ask(path, "POST", fmt::format("/v{}/images/create?{}", version, image)));
  if (!reply.ok()) co_return fail(Code::kUnavailable, "docker pull: {}: {}", reply.status(), reply.body.substr(0, 300));
  // A pull that fails later says so in its stream of JSON lines.
  if (const std::size_t at = reply.body.find("\"error\":"); at != std::string::npos)
    co_return fail(Code::kUnavailable, "docker pull: {}", reply.body.substr(at, 300));
  co_return Result<>{};
}

std::string last_line(std::string_view text) {
  while (text.ends_with('\n') || text.ends_with('\r') || text.ends_with(' ')) text.remove_suffix(1);
  return std::string(text.substr(text.rfind('\n') + 1).substr(0, 500));
}

bool is_namespace(std::string_view text) {
  return text.size() <= 76 && !text.starts_with('-') && std::ranges::all_of(text, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
  });
}

net::Task<void> pull_with_tool(std::string ns, std::string image) {
  std::vector<std::string> ctr{"ctr"};
  if (!ns.empty()) ctr.insert(ctr.end(), {"--namespace", ns});
  ctr.insert(ctr.end(), {"images", "pull", "--plain-http", image});
  std::string tool = ctr.front();
  auto ended = co_await net::run_program(std::move(ctr));
  // crictl pulls into the namespace of kubelet's images, and no other.
  if (!ended && ended.error().code == Code::kNotFound && (ns.empty() || ns == "k8s.io")) {
    tool = "crictl";
    ended = co_await net::run_program({tool, "pull", image});
  }
  if (!ended && ended.error().code == Code::kNotFound)
    co_return fail(Code::kUnsupported, "preloading into containerd requires ctr{} in the agent's PATH; install it (ctr is in Debian's containerd package)",
                   ns.empty() || ns == "k8s.io" ? " or crictl" : "");
  if (!ended) co_return std::unexpected(std::move(ended).error());
  if (ended->code != 0) co_return fail(Code::kUnavailable, "{} pull {}: exit code {}: {}", tool, image, ended->code, last_line(ended->output));
  co_return Result<>{};
}

}  // namespace

net::Task<void> docker_pull(DockerEndpoint docker, std::string registry, QualifiedTag tag, Duration timeout) {
  constexpr std::string_view kScheme = "unix://";
  if (!docker.host.starts_with(kScheme))
    co_return fail(Code::kInvalidArgument, "docker pull: docker_host {} is not a unix:// socket", docker.host);
  std::string image = fmt::format("fromImage={}&tag={}", http::query_escape(registry + "/" + tag.repository.str()), http::query_escape(tag.tag.str()));
  auto pulling = pull(docker.host.substr(kScheme.size()), std::move(docker.version), std::move(image));
  co_return co_await net::with_deadline(timeout, std::move(pulling), "docker pull");
}

net::Task<void> containerd_pull(std::string ns, std::string registry, QualifiedTag tag, Duration timeout) {
  if (!is_namespace(ns)) co_return fail(Code::kInvalidArgument, "invalid containerd namespace \"{:.80}\": use letters, digits and ._-", ns);
  auto pulling = pull_with_tool(std::move(ns), registry + "/" + tag.str());
  co_return co_await net::with_deadline(timeout, std::move(pulling), "containerd pull");
}

}  // namespace kraken::agent
