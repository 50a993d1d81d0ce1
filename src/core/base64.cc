#include "src/core/base64.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>

#include "src/base/text.h"

namespace kraken {

std::string base64(std::string_view bytes) {
  std::string out((bytes.size() + 2) / 3 * 4, '\0');  // and the zero behind it, which OpenSSL writes too
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()), reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  return out;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  std::string out(text.size() / 4 * 3, '\0');
  const int bytes = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                    reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
  // What is left in OpenSSL's queue would be taken for the next TLS connection's error.
  ERR_clear_error();
  if (bytes < 0) return std::nullopt;
  const std::size_t filling = text.size() - std::min(text.find('='), text.size());
  out.resize(out.size() - std::min(filling, out.size()));
  // Of several texts that mean the same only one is right: OpenSSL takes blanks at the ends, and bits that count for
  // nothing.
  if (base64(out) != text) return std::nullopt;
  return out;
}

std::string base64url(std::string_view bytes) {
  std::string text = base64(bytes);
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  text.resize(trim_end(text, "=").size());
  return text;
}

std::optional<std::string> from_base64url(std::string_view text) {
  if (text.find_first_of("+/=") != std::string_view::npos) return std::nullopt;
  std::string plain(text);
  std::ranges::replace(plain, '-', '+');
  std::ranges::replace(plain, '_', '/');
  plain.append((4 - plain.size() % 4) % 4, '=');
  return from_base64(plain);
}

}  // namespace kraken
