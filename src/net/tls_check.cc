#include "src/net/tls_check.h"

#include "src/net/certificates.h"
#include "src/net/tls.h"

namespace kraken::net {

Result<> check_tls_files(const config::Tls& tls, const std::string& role) {
  if (tls.server.disabled || !tls.has_certificate()) return {};
  const config::Tls own = cluster_files(tls, role);
  TlsFiles files;
  for (const std::string& path : own.cas) {
    KR_TRY(files.authorities.emplace_back(), PemFile::read(path));
  }
  for (const config::Tls::End* end : {&own.server, &own.client, &tls.server}) {
    if (end->disabled || end->cert.path.empty()) continue;
    KR_TRY(files.certificate, PemFile::read(end->cert.path));
    KR_TRY(files.key, PemFile::read(end->key.path));
    KR_TRY(files.passphrase, PemFile::read(end->passphrase.path));
    KR_CHECK(TlsClient::make(files, false, ""));
  }
  return {};
}

}  // namespace kraken::net
