#include "config/connection_string.h"

#include "config/host.h"
#include "config/values.h"
#include "src/base/number.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

constexpr std::string_view kConnectionStringForm = "user:password@tcp(host:3306)/database";

/// "user:password@": a password may have any character, also a colon or an at sign.
void take_login(std::string_view login, MysqlServer& server) {
  const std::size_t colon = login.find(':');
  server.user = login.substr(0, colon);
  if (colon != std::string_view::npos) server.password = login.substr(colon + 1);
}

/// "host:port", "host", "[::1]:port".
Result<> take_host(std::string_view address, MysqlServer& server) {
  const std::size_t bracket = address.rfind(']');
  const std::size_t colon = address.find(':', bracket == std::string_view::npos ? 0 : bracket);
  const std::string_view host = without_brackets(address.substr(0, colon));
  if (!host.empty()) server.host = host;
  if (colon == std::string_view::npos) return {};
  server.port = parse_number<std::uint16_t>(address.substr(colon + 1)).value_or(0);
  if (server.port == 0) return fail(Code::kInvalidArgument, "the port must be a number from 1 to 65535");
  return {};
}

/// "tcp(host:port)", "unix(/path)", "tcp" or "".
Result<> take_address(std::string_view text, MysqlServer& server) {
  const std::size_t open = text.find('(');
  const std::string_view network = text.substr(0, open);
  std::string_view address;
  if (open != std::string_view::npos) {
    if (!text.ends_with(')'))
      return fail(Code::kInvalidArgument, "the address has no closing parenthesis before the /");
    address = text.substr(open + 1, text.size() - open - 2);
  }
  if (network.empty() || network == "tcp") return take_host(address, server);
  if (network != "unix") return fail(Code::kInvalidArgument, "the address must be tcp(..) or unix(..)");
  server.socket = address.empty() ? "/tmp/mysql.sock" : address;
  server.host = "localhost";
  return {};
}

Result<> take_tls(std::string_view value, MysqlServer& server) {
  using Tls = MysqlServer::Tls;
  if (value == "preferred") return {};
  if (value == "skip-verify") {
    server.tls = Tls::kUnverified;
    return {};
  }
  const auto is_on = parse_boolean(value);
  if (!is_on) return fail(Code::kInvalidArgument, "tls must be true, false, skip-verify or preferred");
  server.tls = *is_on ? Tls::kVerified : Tls::kNone;
  return {};
}

Result<> take_parameter(std::string_view name, std::string_view value, MysqlServer& server) {
  if (name == "tls") return take_tls(value, server);
  if (name == "allowCleartextPasswords") {
    const auto may = parse_boolean(value);
    if (!may) return fail(Code::kInvalidArgument, "allowCleartextPasswords must be true or false");
    server.clear_password = *may;
    return {};
  }
  Duration* const time = name == "timeout"        ? &server.timeout
                         : name == "readTimeout"  ? &server.read_timeout
                         : name == "writeTimeout" ? &server.write_timeout
                                                  : nullptr;
  if (time == nullptr) return {};
  const auto duration = parse_duration(value);
  if (!duration) return fail(Code::kInvalidArgument, "{} must be a duration such as 5s", name);
  *time = *duration;
  return {};
}

}  // namespace

Result<MysqlServer> parse_mysql_server(std::string_view text) {
  // The last slash: passwords and sockets have some too.
  const std::size_t slash = text.rfind('/');
  if (slash == std::string_view::npos)
    return fail(Code::kInvalidArgument, "no / before the database name; expected {}", kConnectionStringForm);
  MysqlServer server;
  std::string_view before = text.substr(0, slash);
  if (const std::size_t at = before.rfind('@'); at != std::string_view::npos) {
    take_login(before.substr(0, at), server);
    before.remove_prefix(at + 1);
  }
  KR_CHECK(take_address(before, server));

  const std::string_view after = text.substr(slash + 1);
  const std::size_t question = after.find('?');
  server.database = after.substr(0, question);
  if (server.database.empty())
    return fail(Code::kInvalidArgument, "no database name after the last /; expected {}", kConnectionStringForm);
  const std::string_view parameters = question == std::string_view::npos ? "" : after.substr(question + 1);
  for (const std::string_view one : split(parameters, '&')) {
    const std::size_t equals = one.find('=');
    if (equals != std::string_view::npos)
      KR_CHECK(take_parameter(one.substr(0, equals), one.substr(equals + 1), server));
  }
  return server;
}

std::string sqlite_file(std::string_view text) {
  return std::string(text.starts_with("file:") ? text : text.substr(0, text.find('?')));
}

}  // namespace kraken::config
