#include "tools/admin_session.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/human.h"
#include "src/base/json.h"
#include "tools/credentials.h"

namespace kraken::tools {
namespace {

bool is_for_clients(http::Ports ports) { return ports.overlaps({api::kRegistryPort, api::kTeamsPort}); }

/// A node says with the code 299 that it has done less than it should, such as a write without its write-through.
void print_warning_of(const http::Answer& answer) {
  const std::string warning(answer.headers.first("Warning"));
  const std::size_t open = warning.find('"'), close = warning.rfind('"');
  if (warning.starts_with("299 ") && open < close)
    fmt::print(stderr, "kraken: warning: {}\n", warning.substr(open + 1, close - open - 1));
}

}  // namespace

Result<http::Answer> send_request(Caller& caller, const Target& target, api::Request request, Duration timeout) {
  KR_TRY(Reply reply, caller.call({.method = request.method,
                                   .host = target.host,
                                   .port = target.port,
                                   .target = std::move(request.target),
                                   .headers = std::move(request.headers),
                                   .body = std::move(request.body),
                                   .timeout = std::max(timeout, request.limits.timeout)}));
  return http::Answer{reply.status, std::move(reply.headers), std::move(reply.body)};
}

Error with_cli_hints(Error error, const http::Answer& answer, std::string_view sender) {
  Error worded = client::error_of(answer.status, answer.body, sender);
  if (worded.code == Code::kDenied) error.code = Code::kDenied;  // A port that wants TLS responds with 400.
  error.detail = std::move(worded.detail);
  return error;
}

Result<> AdminSession::connect(http::Ports ports) const {
  if (!node.host.empty()) return {};
  auto found = find_asked(caller(), host_, is_for_clients(ports) ? ServerKind::kCatalog : ServerKind::kAnyNode);
  has_invalid_host = !found && found.error().code == Code::kInvalidArgument;
  KR_TRY(node, std::move(found));
  return {};
}

Result<http::Answer> AdminSession::send(api::Request request) const {
  KR_CHECK(connect(request.ports));
  const bool needs_admin_port = !is_for_clients(request.ports);
  auto sent = send_request(caller(), node, std::move(request), timeout);
  if (sent) print_warning_of(*sent);
  if (!sent && sent.error().code == Code::kUnavailable && needs_admin_port)
    if (const auto login = saved_login(node.host, node.port); login && login->port != node.port)
      sent.error().detail += fmt::format(
          "; this command needs a node's admin port, not port {} of your login. To use another node, pass --host",
          login->port);
  return sent;
}

Error AdminSession::with_remedy(Error error, const http::Answer& answer) const {
  if (api::is_success(answer.status))
    return {Code::kProtocol,
            fmt::format(
                "the server at {}:{} is not a kraken node of 0.7.0 or later ({}); check the address and port in --host",
                node.host, node.port, error.detail)};
  if (answer.status == 412) return {Code::kConflict, answer.body};
  if (answer.status == 404 && answer.body.starts_with("404 page not found"))
    return {Code::kUnsupported,
            fmt::format("{}:{} does not serve this command; pass --host with the admin port of an upgraded node",
                        node.host, node.port)};
  return with_cli_hints(std::move(error), answer, node.host);
}

std::string AdminSession::document_text(std::string_view schema, const std::string& message, int indent) const {
  nlohmann::ordered_json out{{"schema", fmt::format("kraken.{}/1", schema)},
                             {"asked", {{"node", node.host}, {"at", to_rfc3339(system_clock().wall())}}}};
  if (const auto parts = json_or_null<nlohmann::ordered_json>(message); parts.is_object()) out.update(parts);
  if (!out.contains("problems")) out["problems"] = nlohmann::ordered_json::array();
  return out.dump(indent);
}

}  // namespace kraken::tools
