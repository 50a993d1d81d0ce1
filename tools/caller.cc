#include "tools/caller.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include <nlohmann/json.hpp>

#include "config/load.h"
#include "http/errors.h"
#include "src/net/certificates.h"
#include "src/net/dial.h"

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

/// That of this host's node or agent, with the paths of its folder.
config::Tls tls_of_this_host() {
  config::LoadOptions options;
  options.file = "/etc/kraken/node.yaml";
  if (const auto node = config::load_node(options)) return node->config.tls.with_files_of("node");
  options.file = "/etc/kraken/agent.yaml";
  if (const auto agent = config::load_agent(options)) return agent->config.tls.with_files_of("agent");
  return {};
}

bool can_read(const std::string& path) { return ::access(path.c_str(), R_OK) == 0; }

/// Says who asks, where the cluster wants to know: the folder that `kraken cert issue client` filled and KRAKEN_CERT names, or else this
/// host's own certificate, for whoever may read its key.
config::Tls::End shown_to_cluster(const config::Tls& of_this_host) {
  config::Tls::End shown = of_this_host.client;
  if (const char* const folder = std::getenv("KRAKEN_CERT"); folder != nullptr)
    shown = {.cert = {std::string(folder) + "/client.cert"}, .key = {std::string(folder) + "/client.key"}, .passphrase = {}};
  return can_read(shown.key.path) ? shown : config::Tls::End();
}

/// TLS for the cluster's ports where an authority is known: KRAKEN_CA names its file, or else this host's own configuration does. Who
/// does not speak it is asked plainly.
http::ClientLimits within_cluster() {
  const char* const given = std::getenv("KRAKEN_CA");
  const config::Tls known = given == nullptr ? tls_of_this_host() : config::Tls();
  config::Tls trusted;
  trusted.cas = given == nullptr ? known.cas : std::vector<std::string>{given};
  trusted.name = given == nullptr ? known.name : config::kNodesName;
  trusted.server.disabled = true;
  trusted.client = shown_to_cluster(known);
  http::ClientLimits limits;
  if (trusted.cas.empty() || !std::ranges::all_of(trusted.cas, can_read)) return limits;
  if (auto opened = net::Certificates::open(trusted, {})) limits.certificates = *std::move(opened);
  return limits;
}

}  // namespace

Caller::Caller() : loop_("tool"), pool_(1, 64), client_(pool_, within_cluster()) {}

Result<> Caller::accepts(const Target& target, Duration timeout) {
  KR_CHECK(net::block_on(loop_.executor(), net::dial(target.host, target.port, timeout)));
  return {};
}

Result<Reply> Caller::call(http::ClientRequest request) {
  return net::block_on(loop_.executor(), whole(client_, std::move(request)));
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
  return net::block_on(loop_.executor(), streamed(client_, std::move(request), each));
}

Error error_of(const Reply& reply, std::string_view what) {
  // http/admission.cc says so to whoever comes plainly: here, for want of an authority.
  if (reply.status == 400 && reply.body.find("this port speaks TLS") != std::string::npos)
    return {Code::kDenied, fmt::format("{} requires TLS, but no CA is configured; set KRAKEN_CA to the CA certificate file", what)};
  const auto json = nlohmann::json::parse(reply.body, nullptr, false);
  if (json.is_object() && json.contains("errors") && json["errors"].is_array() && !json["errors"].empty()) {
    const auto& first = json["errors"][0];
    if (first.is_object() && first.contains("message") && first["message"].is_string()) {
      return {http::code_of(reply.status), fmt::format("{}: {} ({})", what, first["message"].get<std::string>(), reply.status)};
    }
  }
  return http::error_from(reply.status, reply.body, what);
}

Result<Target> parse_target(std::string_view text, std::uint16_t default_port) {
  for (const std::string_view scheme : {"http://", "https://"})
    if (text.starts_with(scheme)) text.remove_prefix(scheme.size());
  while (text.ends_with("/")) text.remove_suffix(1);
  if (text.empty()) return fail(Code::kInvalidArgument, "the host is empty");
  const bool has_port = text.starts_with("[") ? text.find("]:") != std::string_view::npos : text.find(':') != std::string_view::npos && text.find(':') == text.rfind(':');
  if (!has_port) {
    std::string host(text);
    if (host.starts_with("[") && host.ends_with("]")) host = host.substr(1, host.size() - 2);
    return Target{std::move(host), default_port};
  }
  KR_TRY(const net::HostPort parsed, net::parse_host_port(text));
  return Target{parsed.host, parsed.port};
}

}  // namespace kraken::tools
