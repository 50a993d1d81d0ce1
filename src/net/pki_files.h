#pragma once
// A certificate and its key as files: NAME.crt, with NAME.key beside it. Blocks.

#include <chrono>
#include <filesystem>

#include "src/net/issue.h"

namespace kraken::net {

inline constexpr std::chrono::days kAuthorityLifetime{3650};
inline constexpr std::chrono::days kLeafLifetime{365};

Result<TlsFiles> read_pair(const std::filesystem::path& certificate);

/// The certificate is written last, so its presence means that the pair is complete. The key has mode 0600.
Result<> write_pair(const std::filesystem::path& certificate, const Issued& pair, unsigned certificate_mode);

/// Whether the key fits, and the certificate has the request's role and label.
bool is_pair_of(const TlsFiles& pair, const CertificateRequest& request);

/// Whether it also has the request's hosts, and the CA vouches for it at that time.
bool fulfils(const TlsFiles& pair, const CertificateRequest& request, const PemFile& ca, WallTime at);

}  // namespace kraken::net
