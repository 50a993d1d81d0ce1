#include "src/deploy/service_files.h"

#include <cstdlib>
#include <sstream>

#include "src/base/file.h"
#include "src/net/certificates.h"

namespace kraken::tools {
namespace {

constexpr const char* kServiceVariables = "/etc/default/kraken";  // the EnvironmentFile of both units
constexpr std::size_t kVariablesBytesMax = 64 * 1024;

std::string trimmed(std::string text) {
  constexpr const char* kBlanks = " \t\r";
  text.erase(text.find_last_not_of(kBlanks) + 1);
  return text.erase(0, text.find_first_not_of(kBlanks));
}

}  // namespace

std::optional<std::string> service_variable(const std::string& name) {
  if (const char* value = std::getenv(name.c_str())) return value;
  std::istringstream lines(file::read_all(kServiceVariables, kVariablesBytesMax).value_or(""));
  std::optional<std::string> found;  // the last assignment wins
  for (std::string line; std::getline(lines, line);) {
    const auto equals = line.find('=');
    if (equals == std::string::npos || trimmed(line.substr(0, equals)) != name) continue;
    const std::string value = trimmed(line.substr(equals + 1));
    const bool is_quoted =
        value.size() > 1 && (value.front() == '"' || value.front() == '\'') && value.back() == value.front();
    found = is_quoted ? value.substr(1, value.size() - 2) : value;
  }
  return found;
}

Result<> check_tls_files(const config::Tls& tls, const std::string& role) {
  if (tls.server.disabled || !tls.has_certificate()) return {};
  const config::Tls own = net::cluster_files(tls, role);
  net::TlsFiles files;
  for (const std::string& path : own.cas) {
    KR_TRY(files.authorities.emplace_back(), net::PemFile::read(path));
  }
  for (const config::Tls::End* end : {&own.server, &own.client, &tls.server}) {
    if (end->disabled || end->cert.path.empty()) continue;
    KR_TRY(files.certificate, net::PemFile::read(end->cert.path));
    KR_TRY(files.key, net::PemFile::read(end->key.path));
    KR_TRY(files.passphrase, net::PemFile::read(end->passphrase.path));
    KR_CHECK(net::TlsClient::make(files, false, ""));
  }
  return {};
}

}  // namespace kraken::tools
