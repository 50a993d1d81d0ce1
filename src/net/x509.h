#pragma once
// Certificates as people handle them: what one says, and what is wrong with it. All in PEM; issue.h makes new ones.
// Threads: any.

#include <string>
#include <tuple>
#include <vector>

#include "src/base/clock.h"
#include "src/net/tls.h"

namespace kraken::net {

/// What a certificate says.
struct CertificateFacts {
  std::string subject;             // its common name
  std::string issuer;              // that of who signed it
  std::string identity;            // kraken://<cluster>/<role>/<label>; "": none of ours
  std::vector<std::string> hosts;  // names and addresses
  WallTime from;
  WallTime until;
  bool is_authority = false;
  std::string fingerprint;  // SHA-256, hexadecimal
  std::string key;          // SHA-256 of the public key, hexadecimal
  auto owned() const { return std::tie(subject, issuer, identity, hosts, fingerprint, key); }
};

/// The certificate that the other end of a connection presented.
struct PeerCertificate {
  PemFile pem;
  std::vector<CertificateFacts> chain;  // never empty; the peer's own comes first
  auto owned() const { return std::tie(pem.path, pem.text, chain); }
};

/// `kraken cert` makes certificates valid from this long before they are issued, to allow for clock skew.
inline constexpr std::chrono::minutes kBackdating{5};

/// kInvalidArgument if `der` is not a certificate.
Result<CertificateFacts> read_der_certificate(std::string_view der);

/// All of the file, in their order, at least one. kInvalidArgument.
Result<std::vector<CertificateFacts>> read_certificates(const PemFile& file);

/// Why nobody who trusts these authorities (and the system's, if `system_roots`) would take the file's first
/// certificate, at that time; "" if they would.
std::string why_not_trusted(const PemFile& file, const std::vector<PemFile>& authorities, bool system_roots,
                            WallTime now);
/// That certificate among the authorities' by which the file's first one is trusted at that time, alone in PEM.
/// kNotFound.
Result<std::string> root_of(const PemFile& file, const std::vector<PemFile>& authorities, WallTime now);
/// Whether a connection to that name or address may show the file's first certificate.
bool names_host(const PemFile& file, const std::string& host);
/// Whether the key is the one of the file's first certificate. kInvalidArgument: it cannot be read.
Result<bool> is_key_of(const PemFile& key, const PemFile& passphrase, const PemFile& certificate);

}  // namespace kraken::net
