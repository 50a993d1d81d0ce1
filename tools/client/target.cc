#include "tools/client/target.h"

#include "config/host.h"
#include "http/errors.h"
#include "src/base/json_fields.h"
#include "src/base/text.h"
#include "src/net/dial.h"

namespace kraken::client {
namespace {

struct RegistryErrors {
  struct Entry {
    std::string message{};
    void fields(this auto& s, auto each) { KR_NULLABLE(message) }
  };
  std::vector<Entry> errors{};
  void fields(this auto& s, auto each) { KR_REQUIRED(errors) }
};

}  // namespace

std::string_view prefix_of(Scheme scheme) {
  return scheme == Scheme::kHttp ? "http://" : scheme == Scheme::kHttps ? "https://" : "";
}

Scheme take_scheme(std::string_view& address) {
  for (const Scheme scheme : {Scheme::kHttp, Scheme::kHttps}) {
    if (!address.starts_with(prefix_of(scheme))) continue;
    address.remove_prefix(prefix_of(scheme).size());
    return scheme;
  }
  return Scheme::kAny;
}

bool Target::may_fall_back() const { return scheme == Scheme::kAny && config::is_loopback(host); }

bool Target::may_be_balancer(const Error& error) const {
  return error.code == Code::kDenied || (error.detail.contains("TLS handshake: ") && !config::is_loopback(host));
}

Error Target::explain(Error error) const {
  if (error.code == Code::kUnavailable && error.detail.contains("TLS handshake: "))
    error.detail += fmt::format("; if it has no TLS and you trust the network, write http://{}",
                                config::host_with_port(host, port));
  return error;
}

Error not_a_node(Code code) {
  return {code, "the server is not a kraken node, or this is not its admin port (14002 by default); check --host"};
}

Error error_of(int status, std::string_view body, std::string_view what) {
  // http/admission.cc answers plain HTTP this way, and the CLI sends that for http://, or when it has no CA.
  if (status == 400 && body.find("this port speaks TLS") != std::string::npos)
    return {
        Code::kDenied,
        fmt::format("{} requires TLS; pass --ca or set KRAKEN_CA to the CA certificate file, and do not write http://",
                    what)};
  const std::string_view remedy =
      status == 401 && body.contains("authentication required") ? "; run `kraken login`, or set KRAKEN_CERT" : "";
  const auto errors = parse_message<RegistryErrors>(body).value_or(RegistryErrors()).errors;
  if (!errors.empty() && !errors.front().message.empty())
    return {http::code_of(status), fmt::format("{}: {} ({}){}", what, errors.front().message, status, remedy)};
  // A node says in one line what it waits for, with the remedy at the end.
  constexpr std::size_t kLineBytesMax = 1000;
  const std::string_view line = trim_end(body, "\r\n");
  if (status == 503 && !line.empty() && line.size() <= kLineBytesMax && !line.contains('\n'))
    return {Code::kUnavailable, fmt::format("{}: HTTP 503: {}", what, line)};
  Error error = http::error_from(status, body, what);
  error.detail += remedy;
  return error;
}

Result<Target> parse_target(std::string_view text, std::uint16_t default_port) {
  const Scheme scheme = take_scheme(text);
  if (text.contains('@'))
    return fail(Code::kInvalidArgument, "an address cannot have a user or password; use `kraken login`");
  text = trim_end(text, "/");
  if (text.empty()) return fail(Code::kInvalidArgument, "the host is empty");
  const bool has_port = text.starts_with("[")
                            ? text.find("]:") != std::string_view::npos
                            : text.find(':') != std::string_view::npos && text.find(':') == text.rfind(':');
  if (!has_port) {
    std::string host(text);
    if (host.starts_with("[") && host.ends_with("]")) host = host.substr(1, host.size() - 2);
    return Target{std::move(host), default_port, scheme};
  }
  KR_TRY(const net::HostPort parsed, net::parse_host_port(text));
  return Target{parsed.host, parsed.port, scheme};
}

}  // namespace kraken::client
