#pragma once
// The authority for agents below another one: what it signs as it should, and what it signs beyond that.

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "src/net/openssl.h"
#include "tests/unit/src/net/authority.h"

namespace kraken::net::test {

class AgentsAuthority {
 public:
  /// Its files lie beside the other's.
  explicit AgentsAuthority(Authority& above) : above_(above) {
    const Issued made = make_agents_authority(above.files, std::chrono::hours(24 * 30), system_clock().wall()).value();
    files.certificate = above.write("agents-ca.crt", made.certificate);
    files.key = above.write("agents-ca.key", made.key);
  }

  /// What an agent has that joined at that time.
  TlsFiles join(const std::string& label, WallTime now = system_clock().wall(),
                Duration lifetime = std::chrono::hours(1)) {
    TlsFiles own;
    own.key = {.path = label + ".key", .text = make_key().value()};
    const auto made = issue_agent(files,
                                  {.request = ask_for_certificate(own.key).value(),
                                   .label = label,
                                   .addresses = {"10.0.0.11"},
                                   .lifetime = lifetime},
                                  now);
    EXPECT_TRUE(made) << made.error().detail;
    own.certificate = {.path = label + ".crt", .text = made.value_or("")};
    own.authorities = {above_.files.certificate};
    return own;
  }

  /// The same certificate, with this authority's signature instead of the one it has.
  std::string sign_instead(const PemFile& certificate) const {
    const openssl::Bio text = openssl::reader(certificate.text);
    const openssl::Certificate one = openssl::next_certificate(text.get());
    const openssl::Bio own = openssl::reader(files.certificate.text);
    const openssl::Certificate authority = openssl::next_certificate(own.get());
    X509_set_issuer_name(one.get(), X509_get_subject_name(authority.get()));
    X509_EXTENSION_free(X509_delete_ext(one.get(), X509_get_ext_by_NID(one.get(), NID_authority_key_identifier, -1)));
    EXPECT_GT(X509_sign(one.get(), openssl::read_key(files.key.text, {}).get(), EVP_sha256()), 0);
    const openssl::Bio out(BIO_new(BIO_s_mem()));
    PEM_write_bio_X509(out.get(), one.get());
    return openssl::taken(out.get()) + files.certificate.text;
  }

  TlsFiles files;  // its own

 private:
  Authority& above_;
};

}  // namespace kraken::net::test
