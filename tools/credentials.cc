#include "tools/credentials.h"

#include <fcntl.h>
#include <sys/file.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <nlohmann/json.hpp>

#include "config/doubts.h"
#include "src/base/file.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "src/net/identity.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kLoginBytesMax = 64 * 1024;

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<std::filesystem::path> login_file() {
  if (const std::string directory = variable_or_empty("XDG_CONFIG_HOME"); !directory.empty())
    return directory + "/kraken/login.json";
  if (const std::string home = variable_or_empty("HOME"); !home.empty()) return home + "/.config/kraken/login.json";
  return fail(Code::kNotFound, "there is no place for credentials; set HOME or XDG_CONFIG_HOME");
}

config::Tls tls_of_this_host() {
  config::LoadOptions options = service_options(kNodeFile);
  // The address does not matter here, and in the shell KRAKEN_HOST may be another node's, with a port.
  options.environment = [](const std::string& name) {
    auto value = service_variable(name);
    const bool is_unusable = name == "KRAKEN_HOST" && (!value || value->empty() || !config::wrong_host(*value).empty());
    return is_unusable ? std::optional<std::string>("127.0.0.1") : value;
  };
  if (const auto node = config::load_node(options)) return net::cluster_files(node->config.tls, "node");
  options.file = kAgentFile;
  if (const auto agent = load_enrolled_agent(options)) return agent->config.tls.with_files_of("agent");
  config::Tls enrolled;  // an agent that joined without a file
  if (::access(kJoinedFolder, F_OK) == 0) enrolled.dir = kJoinedFolder;
  return enrolled.with_files_of("agent");
}

/// `variable` is the one that may have named the file. This host's own files are for root, so they get no warning.
bool is_readable(const std::string& path, const char* variable) {
  if (::access(path.c_str(), R_OK) == 0) return true;
  const Error error = fail_errno(errno, path).error();
  if (!variable_or_empty(variable).empty())
    fmt::print(stderr, "kraken: warning: ignoring {}: {}\n", variable, error.detail);
  return false;
}

/// Nodes answer to a shared name under the cluster's CA. Under another, they are verified by host name.
std::string server_name_under(const std::string& ca) {
  const auto facts = net::read_certificates(net::PemFile::read(ca).value_or(net::PemFile{}));
  const bool is_clusters = facts && std::ranges::any_of(*facts, [](const auto& one) {
                             return one.identity.starts_with(net::kClusterScheme);
                           });
  return is_clusters ? config::kNodesName : "";
}

}  // namespace

std::pair<std::string, std::string> Login::basic() const {
  const std::string both = from_base64(authorization.substr(authorization.find(' ') + 1)).value_or("");
  return {both.substr(0, both.find(':')), both.substr(both.find(':') + 1)};
}

Result<UniqueFd> lock_login() {
  KR_TRY(const auto path, login_file());
  KR_TRY(UniqueFd directory, file::open(path.parent_path(), O_RDONLY | O_DIRECTORY));  // the file itself is replaced
  if (::flock(directory.get(), LOCK_EX) != 0) return fail_errno(errno, path.string());
  return directory;
}

std::optional<Login> saved_login() {
  const auto path = login_file();
  if (!path) return std::nullopt;
  const auto saved = nlohmann::json::parse(file::read_all(*path, kLoginBytesMax).value_or(""), nullptr, false);
  if (!saved.is_object()) return std::nullopt;
  return Login{text_at(saved, "host"),           text_at(saved, "authorization"), text_at(saved, "ca"),
               text_at(saved, "token_endpoint"), text_at(saved, "client_id"),     text_at(saved, "refresh_token")};
}

Result<std::string> save_login(const Login& login) {
  KR_TRY(const auto path, login_file());
  KR_CHECK(file::make_folders(path.parent_path()));
  nlohmann::json saved{{"host", login.host}, {"authorization", login.authorization}, {"ca", login.ca}};
  if (!login.client_id.empty())
    saved.update({{"token_endpoint", login.token_endpoint},
                  {"client_id", login.client_id},
                  {"refresh_token", login.refresh_token}});
  KR_CHECK(file::replace(path, saved.dump(2) + "\n", 0600));
  return path.string();
}

Result<> forget_login() {
  KR_TRY(const auto path, login_file());
  if (::unlink(path.c_str()) == 0) return {};
  return errno == ENOENT ? fail(Code::kNotFound, "not logged in") : fail_errno(errno, path.string());
}

Result<std::shared_ptr<const net::TlsClient>> tls_for(const Login& login) {
  return net::TlsClient::make({.ca_file = login.ca,
                               .system_roots = login.ca.empty(),
                               .cert_file = {},
                               .key_file = {},
                               .name = server_name_under(login.ca)});
}

config::Tls cli_tls() {
  const config::Tls host = tls_of_this_host();
  config::Tls tls{.dir = {}, .name = host.name, .cas = host.cas, .server = {}, .client = host.client};
  tls.server.disabled = true;  // a server that does not speak TLS is asked without it
  if (const std::string ca = variable_or_empty("KRAKEN_CA"); !ca.empty()) {
    tls.cas = {ca};
    tls.name = config::kNodesName;
    tls.client.disabled = false;
  }
  if (const std::string directory = variable_or_empty("KRAKEN_CERT"); !directory.empty()) {
    tls.client = {.cert = {directory + "/client.cert"}, .key = {directory + "/client.key"}, .passphrase = {}};
    if (tls.cas.empty()) {
      tls.cas = {directory + "/ca.crt"};
      tls.name = config::kNodesName;
    }
  }
  return tls;
}

std::shared_ptr<const net::Certificates> cli_certificates() {
  config::Tls tls = cli_tls();
  if (!is_readable(tls.client.key.path, "KRAKEN_CERT") || !is_readable(tls.client.cert.path, "KRAKEN_CERT"))
    tls.client = {};
  if (tls.cas.empty() ||
      !std::ranges::all_of(tls.cas, [](const std::string& ca) { return is_readable(ca, "KRAKEN_CA"); }))
    return nullptr;
  return net::Certificates::open(tls, {}).value_or(nullptr);
}

std::string read_password() {
  termios before{};
  const bool is_terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (is_terminal) {
    fmt::print(stderr, "Password: ");
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  }
  std::string line;
  std::getline(std::cin, line);
  if (is_terminal) {
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    fmt::print(stderr, "\n");
  }
  if (line.ends_with('\r')) line.pop_back();
  return line;
}

}  // namespace kraken::tools
