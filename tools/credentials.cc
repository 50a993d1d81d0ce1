#include "tools/credentials.h"

#include <fcntl.h>
#include <sys/file.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include "config/host.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/secret.h"
#include "src/base/text.h"
#include "src/core/base64.h"
#include "src/net/identity.h"
#include "src/net/x509.h"
#include "tools/host_config.h"

namespace kraken::tools {
namespace {

constexpr std::size_t kLoginBytesMax = 1 << 20;

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

bool is_at(const Login& login, std::string_view host) {
  return config::likeness(login.host, host) == config::Likeness::kSame;
}

/// The latest login stands at the top level of the file, and has the others.
struct SavedLogin : Login {
  std::vector<SavedLogin> others{};

  void fields(this auto& s, auto each) {
    KR_ADDED(host, port, cluster, authorization, ca)
    KR_SPARSE(token_endpoint, client_id, client_secret, sends_secret_as_basic, refresh_token, others)
  }
};

Result<std::string> write_logins(const std::vector<Login>& logins) {
  KR_TRY(const auto path, login_file());
  SavedLogin saved{logins.front()};
  for (std::size_t i = 1; i < logins.size(); ++i) saved.others.push_back(SavedLogin{logins[i]});
  KR_CHECK(file::replace(path, message_text(saved, 2) + "\n", 0600));
  return path.string();
}

bool names_files(const config::Tls& tls) { return !tls.cas.empty() || !tls.client.cert.path.empty(); }

struct HostTls {
  config::Tls files;
  std::vector<client::Target> plain_agent = {};  // the ports of this host's agent, if it has no certificate
};

HostTls tls_of_this_host() {
  config::LoadOptions options = service_options(kNodeFile);
  options.only_addresses = true;
  // The address does not matter here, and in the shell KRAKEN_HOST may be another node's, with a port.
  options.environment = [](const std::string& name) {
    auto value = service_variable(name);
    const bool is_unusable = name == "KRAKEN_HOST" && (!value || value->empty() || !config::wrong_host(*value).empty());
    return is_unusable ? std::optional<std::string>("127.0.0.1") : value;
  };
  if (const auto node = config::load_node(options)) {
    const config::Tls files = net::cluster_files(node->config.tls, "node");
    if (names_files(files)) return {files};
  }
  options.file = kAgentFile;
  if (const auto loaded = load_enrolled_agent(options)) {
    const config::AgentConfig& agent = loaded->config;
    HostTls found{agent.tls.with_files_of("agent")};
    if (agent.tls.server.disabled && !agent.tls.has_certificate())
      for (const std::uint16_t port : {agent.agent.registry_port, agent.agent.server_port})
        found.plain_agent.push_back({agent.agent.host, port});
    return found;
  }
  config::Tls enrolled;  // an agent that joined without a file
  if (::access(kJoinedFolder, F_OK) == 0) enrolled.dir = kJoinedFolder;
  return {enrolled.with_files_of("agent")};
}

/// Those of this host's files that this user can read, unless the variables name others.
config::Tls files_to_use(const config::Tls& host) {
  const auto is_readable = [](const std::string& path) { return path.empty() || ::access(path.c_str(), R_OK) == 0; };
  config::Tls tls;
  if (std::ranges::all_of(host.cas, is_readable)) {
    tls.cas = host.cas;
    tls.name = host.name;
    const config::Tls::End& own = host.client;
    if (is_readable(own.cert.path) && is_readable(own.key.path) && is_readable(own.passphrase.path)) tls.client = own;
  }
  tls.client.disabled = host.client.disabled;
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

Result<std::shared_ptr<const net::TlsClient>> client_with(const config::Tls& tls, net::Servers servers) {
  net::TlsFiles files;
  for (const std::string& path : tls.cas) {
    KR_TRY(files.authorities.emplace_back(), net::PemFile::read(path));
  }
  KR_TRY(files.certificate, net::PemFile::read(tls.client.cert.path));
  KR_TRY(files.key, net::PemFile::read(tls.client.key.path));
  KR_TRY(files.passphrase, net::PemFile::read(tls.client.passphrase.path));
  return net::TlsClient::make(files, true, tls.name, nullptr, servers);
}

bool has_clusters_authority(const std::vector<net::CertificateFacts>& facts) {
  return std::ranges::any_of(facts, [](const auto& one) { return one.identity.starts_with(net::kClusterScheme); });
}

/// Nodes answer to a shared name under the cluster's CA. Under another, they are verified by host name.
std::string server_name_under(const std::string& ca) {
  const auto facts = net::read_certificates(net::PemFile::read(ca).value_or(net::PemFile{}));
  return facts && has_clusters_authority(*facts) ? config::kNodesName : "";
}

}  // namespace

std::pair<std::string, std::string> Login::basic() const {
  const std::string both = from_base64(authorization.substr(authorization.find(' ') + 1)).value_or("");
  return {both.substr(0, both.find(':')), both.substr(both.find(':') + 1)};
}

Result<std::filesystem::path> login_file() {
  if (const std::string directory = variable_or_empty("XDG_CONFIG_HOME"); !directory.empty())
    return directory + "/kraken/login.json";
  if (const std::string home = variable_or_empty("HOME"); !home.empty()) return home + "/.config/kraken/login.json";
  return fail(Code::kNotFound, "there is no place for credentials; set HOME or XDG_CONFIG_HOME");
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
  const auto saved = parse_message<SavedLogin>(path ? file::read_all(*path, kLoginBytesMax).value_or("") : "");
  if (!saved) return {};
  std::vector<Login> logins(1, *saved);
  logins.append_range(saved->others);
  return logins;
}

std::optional<Login> saved_login(std::string_view host, std::uint16_t port) {
  std::optional<Login> found;
  for (const Login& login : saved_logins())
    if (is_at(login, host) && (!found || login.port == port)) found = login;
  return found;
}

std::optional<Login> login_for(const client::Target& target) {
  if (!variable_or_empty("KRAKEN_CERT").empty() || target.scheme == client::Scheme::kHttp) return std::nullopt;
  return saved_login(target.host, target.port);
}

std::vector<Login> logins_for_other_nodes() {
  std::vector<Login> logins = saved_logins();
  std::erase_if(logins, [](const Login& login) { return server_name_under(login.ca).empty(); });
  if (!logins.empty() && !cli_tls().client.key.path.empty()) logins.clear();
  return logins;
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

config::Tls cli_tls() { return files_to_use(tls_of_this_host().files); }

Result<std::shared_ptr<const net::TlsClient>> tls_to(const client::Target& target, net::Servers servers,
                                                     const std::optional<std::string>& login_ca) {
  const std::shared_ptr<const net::TlsClient> plain;
  if (target.scheme == client::Scheme::kHttp) return plain;
  const bool is_https = target.scheme == client::Scheme::kHttps || target.port == client::kHttpsPort;
  const HostTls host = tls_of_this_host();
  const auto is_target = [&](const client::Target& one) {
    return one.port == target.port && config::likeness(one.host, target.host) == config::Likeness::kSame;
  };
  if (!is_https && std::ranges::any_of(host.plain_agent, is_target)) return plain;

  config::Tls tls = files_to_use(host.files);
  const bool has_ca = !tls.client.disabled && !tls.cas.empty();
  // Files that only root can read still show that the cluster has TLS.
  const bool is_secured = names_files(host.files) && !host.files.server.disabled && !host.files.client.disabled;
  if (!has_ca && !is_https && !login_ca && (!is_secured || config::is_loopback(target.host))) return plain;
  if (!has_ca && login_ca && !login_ca->empty()) {
    tls.cas = {*login_ca};
    tls.name.clear();
  }
  return tls_with(std::move(tls), servers);
}

Result<std::shared_ptr<const net::TlsClient>> tls_with(config::Tls files, net::Servers servers) {
  for (const std::string& ca : files.cas)
    if (files.name.empty()) files.name = server_name_under(ca);
  const auto made = client_with(files, servers);
  if (!made) return fail(made.error().code, "{}; check --ca, KRAKEN_CA and KRAKEN_CERT", made.error().detail);
  return made;
}

Result<std::shared_ptr<const net::TlsClient>> tls_by_host_name(const std::vector<std::string>& cas) {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----";
  net::TlsFiles files;
  for (const std::string& path : cas) {
    const std::string bundle = net::PemFile::read(path).value_or(net::PemFile{}).text;
    for (const std::string_view rest : split(bundle, kBegin)) {
      net::PemFile one{.path = path, .text = fmt::format("{}{}", kBegin, rest)};
      const auto facts = net::read_certificates(one);
      if (facts && !has_clusters_authority(*facts)) files.authorities.push_back(std::move(one));
    }
  }
  return net::TlsClient::make(files, true, "");
}

Result<std::string> read_password() {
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
  auto password = secret_of(line);
  if (!password) return std::unexpected(std::move(password).error().within("the password on standard input"));
  return password;
}

}  // namespace kraken::tools
