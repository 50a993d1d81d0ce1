#include "tools/deploy/service_files.h"

#include <cstdlib>

#include "src/base/file.h"
#include "src/net/certificates.h"
#include "tools/deploy/systemd_env.h"

namespace kraken::tools {
namespace {

constexpr const char* kServiceVariables = "/etc/default/kraken";  // the EnvironmentFile of both units
constexpr std::size_t kVariablesBytesMax = 64 * 1024;

}  // namespace

std::optional<std::string> service_variable(const std::string& name) {
  if (const char* value = std::getenv(name.c_str())) return value;
  const deploy::Variables variables =
      deploy::parse_systemd_env(file::read_all(kServiceVariables, kVariablesBytesMax).value_or(""));
  return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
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
