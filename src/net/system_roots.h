#pragma once
// The host's CAs. OpenSSL looks only where the distribution that built it keeps them. Blocks.

#include <openssl/x509.h>
#include <unistd.h>

#include <cstdlib>

namespace kraken::net {

inline void add_system_roots(X509_STORE* store) {
  X509_STORE_set_default_paths(store);
  if (std::getenv(X509_get_default_cert_file_env()) != nullptr || ::access(X509_get_default_cert_file(), R_OK) == 0)
    return;
  for (const char* bundle :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"})
    if (::access(bundle, R_OK) == 0 && X509_STORE_load_file(store, bundle) == 1) return;
}

}  // namespace kraken::net
