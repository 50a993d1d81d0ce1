#include "src/net/x509.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "config/host.h"
#include "src/net/chain.h"
#include "src/net/identity.h"
#include "src/net/openssl.h"
#include "src/net/system_roots.h"

namespace kraken::net {

using openssl::Certificate;
using openssl::Key;
using openssl::Names;
using openssl::reason;

namespace {

using Store = std::unique_ptr<X509_STORE, openssl::Release<X509_STORE_free>>;
using StoreContext = std::unique_ptr<X509_STORE_CTX, openssl::Release<X509_STORE_CTX_free>>;

std::vector<Certificate> certificates_of(const PemFile& file) {
  std::vector<Certificate> out;
  const openssl::Bio text = openssl::reader(file.text);
  while (Certificate next = openssl::next_certificate(text.get())) out.push_back(std::move(next));
  return out;
}

std::string common_name(const X509_NAME* name) {
  const int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
  if (at < 0) return {};
  unsigned char* text = nullptr;
  const int length = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
  if (length < 0) return {};
  std::string out(reinterpret_cast<const char*>(text), static_cast<std::size_t>(length));
  OPENSSL_free(text);
  return out;
}

std::string text_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<std::size_t>(ASN1_STRING_length(text))};
}

WallTime time_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  namespace chrono = std::chrono;
  const chrono::sys_days day = chrono::year(parts.tm_year + 1900) / (parts.tm_mon + 1) / parts.tm_mday;
  const chrono::seconds since_1970 = day.time_since_epoch() + chrono::hours(parts.tm_hour) +
                                     chrono::minutes(parts.tm_min) + chrono::seconds(parts.tm_sec);
  constexpr chrono::seconds kLatest(9'000'000'000);  // "no expiry" is the year 9999, which WallTime cannot hold
  return WallTime(std::clamp(since_1970, chrono::seconds(0), kLatest));
}

/// "10.0.0.1" of four or sixteen bytes.
std::string address_of(const ASN1_OCTET_STRING* raw) {
  const unsigned char* const bytes = ASN1_STRING_get0_data(raw);
  if (ASN1_STRING_length(raw) == 4) return fmt::format("{}.{}.{}.{}", bytes[0], bytes[1], bytes[2], bytes[3]);
  if (ASN1_STRING_length(raw) != 16) return {};
  std::string out;
  for (int i = 0; i < 16; i += 2) out += fmt::format("{}{:x}", i == 0 ? "" : ":", bytes[i] * 256 + bytes[i + 1]);
  return config::plain_host(out);
}

void take_names(const X509* certificate, CertificateFacts& facts) {
  const Names names(static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const void* const value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type);
    if (type == GEN_DNS) facts.hosts.push_back(text_of(static_cast<const ASN1_STRING*>(value)));
    if (type == GEN_IPADD) facts.hosts.push_back(address_of(static_cast<const ASN1_OCTET_STRING*>(value)));
    if (type != GEN_URI) continue;
    if (std::string uri = text_of(static_cast<const ASN1_STRING*>(value)); uri.starts_with(kClusterScheme))
      facts.identity = std::move(uri);
  }
}

CertificateFacts facts_of(X509* certificate) {
  CertificateFacts facts;
  facts.subject = common_name(X509_get_subject_name(certificate));
  facts.issuer = common_name(X509_get_issuer_name(certificate));
  facts.from = time_of(X509_get0_notBefore(certificate));
  facts.until = time_of(X509_get0_notAfter(certificate));
  facts.is_authority = X509_check_ca(certificate) > 0;
  take_names(certificate, facts);
  facts.key = openssl::key_fingerprint(X509_get_X509_PUBKEY(certificate));
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum{};
  unsigned int length = 0;
  X509_digest(certificate, EVP_sha256(), sum.data(), &length);
  for (unsigned int i = 0; i < length; ++i) facts.fingerprint += fmt::format("{:02x}", sum[i]);
  return facts;
}

}  // namespace

Result<std::vector<CertificateFacts>> read_certificates(const PemFile& file) {
  ERR_clear_error();
  std::vector<CertificateFacts> out;
  for (const Certificate& certificate : certificates_of(file)) out.push_back(facts_of(certificate.get()));
  if (out.empty()) return fail(Code::kInvalidArgument, "{} contains no PEM certificate", file.path);
  return out;
}

Result<CertificateFacts> read_der_certificate(std::string_view der) {
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  const Certificate certificate(d2i_X509(nullptr, &bytes, static_cast<long>(der.size())));
  if (!certificate) return fail(Code::kInvalidArgument, "malformed certificate: {}", reason());
  return facts_of(certificate.get());
}

std::string why_not_trusted(const PemFile& file, const std::vector<PemFile>& authorities, bool system_roots,
                            WallTime now) {
  ERR_clear_error();
  const std::vector<Certificate> chain = certificates_of(file);
  if (chain.empty()) return "no certificate";
  const Store store(X509_STORE_new());
  X509_STORE_set_verify_cb(store.get(), openssl::check_signers);
  if (system_roots) add_system_roots(store.get());
  for (const PemFile& authority : authorities)
    for (const Certificate& one : certificates_of(authority)) X509_STORE_add_cert(store.get(), one.get());
  const std::unique_ptr<STACK_OF(X509), void (*)(STACK_OF(X509)*)> between(
      sk_X509_new_null(), [](STACK_OF(X509) * stack) { sk_X509_free(stack); });
  for (const Certificate& one : chain) sk_X509_push(between.get(), one.get());
  const StoreContext context(X509_STORE_CTX_new());
  X509_STORE_CTX_init(context.get(), store.get(), chain.front().get(), between.get());
  X509_VERIFY_PARAM_set_time(X509_STORE_CTX_get0_param(context.get()), std::chrono::system_clock::to_time_t(now));
  if (X509_verify_cert(context.get()) == 1) return {};
  return X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()));
}

Result<std::string> root_of(const PemFile& file, const std::vector<PemFile>& authorities, WallTime now) {
  for (const PemFile& authority : authorities) {
    for (const Certificate& one : certificates_of(authority)) {
      const openssl::Bio text(BIO_new(BIO_s_mem()));
      PEM_write_bio_X509(text.get(), one.get());
      const PemFile alone{.path = authority.path, .text = openssl::taken(text.get())};
      if (why_not_trusted(file, {alone}, false, now).empty()) return alone.text;
    }
  }
  return fail(Code::kNotFound, "{} is not signed by a trusted CA", file.path);
}

bool names_host(const PemFile& file, const std::string& host) {
  const std::vector<Certificate> chain = certificates_of(file);
  if (chain.empty()) return false;
  return config::is_address(host) ? X509_check_ip_asc(chain.front().get(), host.c_str(), 0) == 1
                                  : X509_check_host(chain.front().get(), host.c_str(), host.size(), 0, nullptr) == 1;
}

Result<bool> is_key_of(const PemFile& key, const PemFile& passphrase, const PemFile& certificate) {
  ERR_clear_error();
  const std::vector<Certificate> chain = certificates_of(certificate);
  const Key read = openssl::read_key(key.text, passphrase.text);
  if (!read) return fail(Code::kInvalidArgument, "cannot read a private key from {}: {}", key.path, reason());
  return !chain.empty() && X509_check_private_key(chain.front().get(), read.get()) == 1;
}

}  // namespace kraken::net
