#include "src/net/openssl.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <span>

#include "src/base/hex.h"
#include "src/base/secret.h"

namespace kraken::net::openssl {
namespace {

/// Never the terminal, which OpenSSL would ask without this.
int give_passphrase(char* into, int room, int /*writing*/, void* from) {
  const std::string& text = *static_cast<const std::string*>(from);
  const std::size_t length = std::min(text.find_first_of("\r\n"), text.size());
  if (length == 0 || length > static_cast<std::size_t>(room)) return -1;
  std::memcpy(into, text.data(), length);
  return static_cast<int>(length);
}

}  // namespace

std::string reason() {
  std::string out = "unknown error";
  while (const unsigned long code = ERR_get_error()) {
    const char* text = ERR_reason_error_string(code);
    if (text != nullptr) out = text;
  }
  return out;
}

Bio reader(const std::string& text) { return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size()))); }

std::string taken(BIO* from) {
  char* text = nullptr;
  const long length = BIO_get_mem_data(from, &text);  // NOLINT: a macro of OpenSSL
  return {text, static_cast<std::size_t>(length)};
}

Certificate next_certificate(BIO* from) { return Certificate(PEM_read_bio_X509(from, nullptr, nullptr, nullptr)); }

Key read_key(const std::string& text, const std::string& passphrase) {
  const auto read_with = [&](std::string given) {
    const Bio from = reader(text);
    return Key(PEM_read_bio_PrivateKey(from.get(), nullptr, give_passphrase, &given));
  };
  const std::string typed(without_byte_order_mark(passphrase));
  if (Key key = read_with(typed); key || typed == passphrase) return key;
  // `openssl -passout file:` takes the mark for a part of the passphrase.
  ERR_clear_error();
  return read_with(passphrase);
}

std::string key_fingerprint(const X509_PUBKEY* key) {
  unsigned char* der = nullptr;
  const int length = i2d_X509_PUBKEY(key, &der);
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  if (length > 0) SHA256(der, static_cast<std::size_t>(length), hash.data());
  OPENSSL_free(der);
  return to_hex(std::span<unsigned char>(hash));
}

}  // namespace kraken::net::openssl
