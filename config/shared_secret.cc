#include "config/shared_secret.h"

#include <cstdlib>

#include "config/text.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

constexpr std::size_t kBytesMin = 16;
constexpr const char* kOfExamples = "your-secret-key";

}  // namespace

Result<std::string> shared_secret(
    const std::function<std::optional<std::string>(const std::string& name)>& environment) {
  const std::string is_on = lower_case(environment("ENABLE_AUTH").value_or(""));
  if (is_on.empty() || is_on == "false") return std::string();
  if (is_on != "true") return fail(Code::kInvalidArgument, "ENABLE_AUTH is \"{}\"; it must be true or false", is_on);
  std::string secret = environment("AUTH_SECRET").value_or("");
  if (secret == kOfExamples)
    return fail(Code::kInvalidArgument,
                "AUTH_SECRET is the publicly documented example; generate a secret with `openssl rand -hex 24`");
  if (secret.size() < kBytesMin)
    return fail(Code::kInvalidArgument,
                "AUTH_SECRET has {} characters, but ENABLE_AUTH requires at least {}; generate a secret with `openssl "
                "rand -hex 24`",
                secret.size(), kBytesMin);
  return secret;
}

Result<std::string> shared_secret() {
  return shared_secret([](const std::string& name) -> std::optional<std::string> {
    const char* const value = std::getenv(name.c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  });
}

}  // namespace kraken::config
