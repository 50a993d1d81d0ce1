#include "tools/diagnose/redactor.h"

#include <re2/re2.h>

#include <nlohmann/json.hpp>

namespace kraken::tools {

void Redactor::add_secret(const std::string& secret) {
  constexpr std::size_t kSecretBytesMin = 4;  // anything shorter would match everywhere
  if (secret.size() < kSecretBytesMin) return;
  const std::string quoted = nlohmann::json(secret).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  for (const std::string& form : {secret, quoted.substr(1, quoted.size() - 2)}) secrets_.emplace(form.size(), form);
}

void Redactor::add_secrets(const config::Tree& file, const std::string& printed) {
  static const RE2 url(R"(https?://[^/]*(/.*))");
  if (!printed.contains(file.scalar)) add_secret(file.scalar);
  if (std::string path; RE2::FullMatch(file.scalar, url, &path)) add_secret(path);
  for (const config::Tree& item : file.list) add_secrets(item, printed);
  for (const auto& [key, value] : file.map) add_secrets(value, printed);
}

std::string Redactor::redact(std::string text) const {
  static const RE2 url(R"((\w+://)(?:[^\s"/]*@)?([^\s"'\\/?]*)[^\s"'\\]*)");
  RE2::GlobalReplace(&text, url, R"(\1\2)");
  for (const auto& [size, secret] : secrets_)
    for (auto at = text.find(secret); at != std::string::npos; at = text.find(secret, at + 3))
      text.replace(at, size, "***");
  return text;
}

}  // namespace kraken::tools
