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
#include "config/host.h"
#include "src/base/file.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "src/net/identity.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kLoginBytesMax = 1 << 20;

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

bool is_at(const Login& login, std::string_view host) {
  return config::likeness(login.host, host) == config::Likeness::kSame;
}

/// The latest stands at the top level of the file, and the rest under "others".
Result<std::string> write_logins(const std::vector<Login>& logins) {
  KR_TRY(const auto path, login_file());
  nlohmann::json all = nlohmann::json::array();
  for (const Login& login : logins) {
    all.push_back({{"host", login.host},
                   {"port", login.port},
                   {"cluster", login.cluster},
                   {"authorization", login.authorization},
                   {"ca", login.ca}});
    if (login.client_id.empty()) continue;
    all.back().update({{"token_endpoint", login.token_endpoint},
                       {"client_id", login.client_id},
                       {"client_secret", login.client_secret},
                       {"refresh_token", login.refresh_token}});
  }
  nlohmann::json saved = all.front();
  all.erase(0);
  if (!all.empty()) saved["others"] = std::move(all);
  KR_CHECK(file::replace(path, saved.dump(2) + "\n", 0600));
  return path.string();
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
  KR_CHECK(file::make_folders(path.parent_path()));
  KR_TRY(UniqueFd directory, file::open(path.parent_path(), O_RDONLY | O_DIRECTORY));  // the file itself is replaced
  if (::flock(directory.get(), LOCK_EX) != 0) return fail_errno(errno, path.string());
  return directory;
}

std::vector<Login> saved_logins() {
  const auto path = login_file();
  const auto saved =
      nlohmann::json::parse(path ? file::read_all(*path, kLoginBytesMax).value_or("") : "", nullptr, false);
  std::vector<Login> logins;
  const auto add = [&](const nlohmann::json& one) {
    if (!one.is_object()) return;
    const nlohmann::json port = one.value("port", nlohmann::json());
    logins.push_back(
        {text_at(one, "host"), text_at(one, "authorization"), text_at(one, "ca"), text_at(one, "token_endpoint"),
         text_at(one, "client_id"), text_at(one, "refresh_token"), text_at(one, "client_secret"),
         port.is_number_unsigned() ? port.get<std::uint16_t>() : std::uint16_t{0}, text_at(one, "cluster")});
  };
  add(saved);
  if (saved.contains("others")) std::for_each(saved["others"].begin(), saved["others"].end(), add);
  return logins;
}

std::optional<Login> saved_login(std::string_view host, std::uint16_t port) {
  std::optional<Login> found;
  for (const Login& login : saved_logins())
    if (is_at(login, host) && (!found || login.port == port)) found = login;
  return found;
}

Result<std::string> save_login(const Login& login, bool is_new) {
  std::vector<Login> logins = saved_logins();
  const auto is_replaced = [&](const Login& old) {
    return is_at(old, login.host) && (old.port == login.port || old.cluster == login.cluster || old.cluster.empty());
  };
  if (is_new) {
    std::erase_if(logins, is_replaced);
    logins.insert(logins.begin(), login);
  }
  std::ranges::replace_if(logins, is_replaced, login);
  if (logins.empty()) return fail(Code::kNotFound, "not logged in");
  return write_logins(logins);
}

Result<> forget_logins(std::string_view host) {
  KR_TRY(const auto path, login_file());
  KR_TRY(const UniqueFd lock, lock_login());
  std::vector<Login> logins = saved_logins();
  if (std::erase_if(logins, [&](const Login& login) { return host.empty() || is_at(login, host); }) == 0 &&
      !host.empty())
    return fail(Code::kNotFound, "not logged in to {}", host);
  if (!logins.empty()) {
    KR_CHECK(write_logins(logins));
    return {};
  }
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
