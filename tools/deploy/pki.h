#pragma once
// A cluster's credentials, in the directory layout of `kraken cert`. Both functions keep what is still valid, so they
// can be repeated after an interruption. They block.

#include <filesystem>
#include <string>

#include "src/net/issue.h"

namespace kraken::tools::deploy {

/// Creates the CA, the agents' CA, and for the user `admin` a certificate (admin/), a password (admin.password) and its
/// htpasswd file (users).
Result<> ensure_pki(const std::filesystem::path& pki);

/// Makes `out` a tls.dir. Issues a certificate unless the present one has the identity and the hosts, and is valid for
/// 30 more days. A node also gets the agents' CA and the users file. Returns whether it issued one.
Result<bool> ensure_certificate(const std::filesystem::path& pki, net::CertificateRequest request,
                                const std::filesystem::path& out);

/// 48 hexadecimal digits.
std::string random_secret();

}  // namespace kraken::tools::deploy
