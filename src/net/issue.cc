#include "src/net/issue.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>

#include "config/host.h"
#include "config/tls.h"
#include "src/net/chain.h"
#include "src/net/identity.h"
#include "src/net/openssl.h"
#include "src/net/verify.h"
#include "src/net/x509.h"

namespace kraken::net {

using openssl::Certificate;
using openssl::Key;
using openssl::reason;

namespace {

constexpr int kSerialBytes = 16;
constexpr std::size_t kHostBytesMax = 254;

using Extension = std::unique_ptr<X509_EXTENSION, openssl::Release<X509_EXTENSION_free>>;
using Request = std::unique_ptr<X509_REQ, openssl::Release<X509_REQ_free>>;

Result<> add_extension(X509* to, X509* issuer, int id, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, to, nullptr, nullptr, 0);
  const Extension extension(X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()));
  if (!extension || X509_add_ext(to, extension.get(), -1) != 1)
    return fail(Code::kInvalidArgument, "invalid certificate extension \"{}\": {}", value, reason());
  return {};
}

struct Body {
  std::string common_name;
  WallTime until;
  std::vector<std::pair<int, std::string>> extensions;
};

/// Signed by `signer`, or by its own key where there is none.
Result<Certificate> sign_certificate(const Body& body, EVP_PKEY* own, X509* signer, EVP_PKEY* signing, WallTime now) {
  Certificate out(X509_new());
  std::array<unsigned char, kSerialBytes> serial{};
  if (!out || RAND_bytes(serial.data(), kSerialBytes) != 1)
    return fail(Code::kInternal, "cannot create the certificate: {}", reason());
  serial[0] = (serial[0] & 0x7F) | 0x40;  // positive, and of one length
  BIGNUM* const number = BN_bin2bn(serial.data(), kSerialBytes, nullptr);
  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(out.get()));
  BN_free(number);
  X509_set_version(out.get(), X509_VERSION_3);
  ASN1_TIME_set(X509_getm_notBefore(out.get()), std::chrono::system_clock::to_time_t(now - kBackdating));
  ASN1_TIME_set(X509_getm_notAfter(out.get()), std::chrono::system_clock::to_time_t(body.until));
  X509_set_pubkey(out.get(), own);
  X509_NAME* const name = X509_get_subject_name(out.get());
  if (X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(body.common_name.c_str()), -1, -1, 0) != 1)
    return fail(Code::kInvalidArgument, "invalid certificate common name \"{}\": {}", body.common_name, reason());
  X509* const issuer = signer == nullptr ? out.get() : signer;
  X509_set_issuer_name(out.get(), X509_get_subject_name(issuer));
  for (const auto& [id, value] : body.extensions) KR_CHECK(add_extension(out.get(), issuer, id, value));
  if (X509_sign(out.get(), signing, EVP_sha256()) == 0)
    return fail(Code::kInternal, "cannot create the certificate: {}", reason());
  return out;
}

Result<Key> new_key() {
  std::string curve = "P-256";
  Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve.data()));
  if (!key) return fail(Code::kInternal, "cannot generate a private key: {}", reason());
  return key;
}

Result<std::string> pem_of(X509* certificate) {
  const openssl::Bio out(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_X509(out.get(), certificate) != 1)
    return fail(Code::kInternal, "cannot create the certificate: {}", reason());
  return openssl::taken(out.get());
}

Result<std::string> pem_of(EVP_PKEY* key, const std::string& passphrase) {
  const openssl::Bio out(BIO_new(BIO_s_mem()));
  const EVP_CIPHER* const cipher = passphrase.empty() ? nullptr : EVP_aes_256_cbc();
  if (PEM_write_bio_PKCS8PrivateKey(out.get(), key, cipher, passphrase.data(), static_cast<int>(passphrase.size()),
                                    nullptr, nullptr) != 1)
    return fail(Code::kInternal, "cannot create the certificate: {}", reason());
  return openssl::taken(out.get());
}

Result<Issued> written(X509* certificate, EVP_PKEY* key, const std::string& passphrase) {
  Issued out;
  KR_TRY(out.certificate, pem_of(certificate));
  KR_TRY(out.key, pem_of(key, passphrase));
  return out;
}

/// What would mean something else in a list of names or in an identity.
Result<> check_word(const std::string& what, const std::string& word, std::size_t bytes_max = 64) {
  if (is_identity_word(word, bytes_max)) return {};
  return fail(Code::kInvalidArgument, "invalid {} \"{}\": use up to {} letters, digits, '.', '-', '_' or ':'", what,
              word, bytes_max);
}

/// An authority that can sign now.
struct Signer {
  Certificate certificate;
  Key key;
  std::string identity;
  WallTime until;
};

Result<Signer> signer_in(const TlsFiles& authority, WallTime now) {
  KR_TRY(const std::vector<CertificateFacts> facts, read_certificates(authority.certificate));
  if (!facts.front().is_authority || !facts.front().identity.starts_with(kClusterScheme))
    return fail(Code::kInvalidArgument, "{} is not a CA certificate created by `kraken cert`",
                authority.certificate.path);
  KR_TRY(const bool fits, is_key_of(authority.key, authority.passphrase, authority.certificate));
  if (!fits)
    return fail(Code::kInvalidArgument, "private key {} does not match certificate {}", authority.key.path,
                authority.certificate.path);
  if (facts.front().until <= now) return fail(Code::kInvalidArgument, "{} has expired", authority.certificate.path);
  const openssl::Bio text = openssl::reader(authority.certificate.text);
  return Signer{.certificate = openssl::next_certificate(text.get()),
                .key = openssl::read_key(authority.key.text, authority.passphrase.text),
                .identity = facts.front().identity,
                .until = facts.front().until};
}

/// Nothing outlives who signed it.
WallTime end_of(const Signer& signer, Duration lifetime, WallTime now) {
  return std::min(now + std::chrono::duration_cast<WallTime::duration>(lifetime), signer.until);
}

Result<Request> read_request(const std::string& text) {
  ERR_clear_error();
  const openssl::Bio from = openssl::reader(text);
  Request request(PEM_read_bio_X509_REQ(from.get(), nullptr, nullptr, nullptr));
  EVP_PKEY* const key = request ? X509_REQ_get0_pubkey(request.get()) : nullptr;
  const bool is_good = key != nullptr && openssl::is_p256(key) && X509_REQ_verify(request.get(), key) == 1;
  ERR_clear_error();
  if (!is_good)
    return fail(Code::kInvalidArgument, "the certificate signing request must be signed by its own P-256 key");
  return request;
}

}  // namespace

Result<Issued> make_authority(const std::string& cluster, const std::string& passphrase, Duration lifetime,
                              WallTime now) {
  KR_CHECK(check_word("cluster", cluster));
  KR_TRY(const Key key, new_key());
  const Body body{.common_name = "authority of " + cluster,
                  .until = now + std::chrono::duration_cast<WallTime::duration>(lifetime),
                  .extensions = {{NID_basic_constraints, "critical,CA:TRUE"},
                                 {NID_key_usage, "critical,keyCertSign,cRLSign"},
                                 {NID_subject_key_identifier, "hash"},
                                 {NID_subject_alt_name, fmt::format("URI:{}{}", kClusterScheme, cluster)}}};
  KR_TRY(const Certificate certificate, sign_certificate(body, key.get(), nullptr, key.get(), now));
  return written(certificate.get(), key.get(), passphrase);
}

Result<Issued> issue(const TlsFiles& authority, const CertificateRequest& request, WallTime now) {
  KR_CHECK(check_word("label", request.label));
  KR_TRY(const Signer signer, signer_in(authority, now));
  std::string names = fmt::format("URI:{}/{}/{}", signer.identity, request.role, request.label);
  if (request.role == "node") names += fmt::format(",DNS:{}", config::kNodesName);
  for (const std::string& host : request.hosts) {
    KR_CHECK(check_word("host", host, kHostBytesMax));
    names += fmt::format(",{}:{}", config::is_address(host) ? "IP" : "DNS", host);
  }
  const Body body{.common_name = request.label,
                  .until = end_of(signer, request.lifetime, now),
                  .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                                 {NID_key_usage, "critical,digitalSignature"},
                                 {NID_ext_key_usage, request.hosts.empty() ? "clientAuth" : "serverAuth,clientAuth"},
                                 {NID_subject_key_identifier, "hash"},
                                 {NID_authority_key_identifier, "keyid:always"},
                                 {NID_subject_alt_name, names}}};
  KR_TRY(const Key key, request.key.empty() ? new_key() : Result<Key>(openssl::read_key(request.key, {})));
  if (!key) return fail(Code::kInvalidArgument, "cannot read the private key of {}: {}", request.label, reason());
  KR_TRY(const Certificate certificate,
         sign_certificate(body, key.get(), signer.certificate.get(), signer.key.get(), now));
  return written(certificate.get(), key.get(), {});
}

Result<Issued> make_agents_authority(const TlsFiles& authority, Duration lifetime, WallTime now) {
  KR_TRY(const Signer signer, signer_in(authority, now));
  const std::string cluster = signer.identity.substr(kClusterScheme.size());
  // The name constraint keeps every TLS client from accepting its certificates for the DNS name of a node.
  const Body body{
      .common_name = "agents of " + cluster,
      .until = end_of(signer, lifetime, now),
      .extensions = {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                     {NID_key_usage, "critical,keyCertSign"},
                     {NID_ext_key_usage, "serverAuth,clientAuth"},
                     {NID_name_constraints, fmt::format("permitted;DNS:{}", config::kAgentsName)},
                     {NID_subject_key_identifier, "hash"},
                     {NID_authority_key_identifier, "keyid:always"},
                     {NID_subject_alt_name, fmt::format("URI:{}{}", signer.identity, openssl::kAgentsAuthority)}}};
  KR_TRY(const Key key, new_key());
  KR_TRY(const Certificate certificate,
         sign_certificate(body, key.get(), signer.certificate.get(), signer.key.get(), now));
  return written(certificate.get(), key.get(), {});
}

Result<std::string> make_key() {
  KR_TRY(const Key key, new_key());
  return pem_of(key.get(), {});
}

Result<std::string> ask_for_certificate(const PemFile& key) {
  ERR_clear_error();
  const Key own = openssl::read_key(key.text, {});
  if (!own) return fail(Code::kInvalidArgument, "cannot read a private key from {}: {}", key.path, reason());
  const Request request(X509_REQ_new());
  const openssl::Bio out(BIO_new(BIO_s_mem()));
  if (X509_REQ_set_version(request.get(), X509_REQ_VERSION_1) != 1 ||
      X509_REQ_set_pubkey(request.get(), own.get()) != 1 ||
      X509_REQ_sign(request.get(), own.get(), EVP_sha256()) == 0 ||
      PEM_write_bio_X509_REQ(out.get(), request.get()) != 1)
    return fail(Code::kInternal, "{}: cannot create a certificate signing request: {}", key.path, reason());
  return openssl::taken(out.get());
}

Result<std::string> key_of_request(const std::string& request) {
  KR_TRY(const Request read, read_request(request));
  return openssl::key_fingerprint(X509_REQ_get_X509_PUBKEY(read.get()));
}

Result<std::string> issue_agent(const TlsFiles& agents_authority, const AgentCertificate& wanted, WallTime now) {
  KR_CHECK(check_word("hostname", wanted.label));
  KR_TRY(const Request request, read_request(wanted.request));
  KR_TRY(const Signer signer, signer_in(agents_authority, now));
  if (!signer.identity.ends_with(openssl::kAgentsAuthority))
    return fail(Code::kInvalidArgument,
                "{} is not an agent CA certificate; create one with `kraken cert issue agents-ca`",
                agents_authority.certificate.path);
  const std::string cluster = signer.identity.substr(0, signer.identity.size() - openssl::kAgentsAuthority.size());
  // Without a DNS name, clients would match the host name against the common name, which the agent chooses.
  std::string names = fmt::format("URI:{}/agent/{},DNS:{}", cluster, wanted.label, config::kAgentsName);
  for (const std::string& address : wanted.addresses) {
    KR_CHECK(check_word("address", address));
    names += ",IP:" + address;
  }
  const Body body{.common_name = wanted.label,
                  .until = end_of(signer, wanted.lifetime, now),
                  .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                                 {NID_key_usage, "critical,digitalSignature"},
                                 {NID_ext_key_usage, "serverAuth,clientAuth"},
                                 {NID_subject_key_identifier, "hash"},
                                 {NID_authority_key_identifier, "keyid:always"},
                                 {NID_subject_alt_name, names}}};
  KR_TRY(const Certificate certificate,
         sign_certificate(body, X509_REQ_get0_pubkey(request.get()), signer.certificate.get(), signer.key.get(), now));
  KR_TRY(std::string text, pem_of(certificate.get()));
  KR_TRY(const std::string behind, pem_of(signer.certificate.get()));
  return text + behind;
}

}  // namespace kraken::net
