#include "tools/access/credential_file.h"

#include <algorithm>

#include "src/base/json.h"
#include "src/base/text.h"
#include "src/core/base64.h"
#include "src/core/json_text.h"
#include "tools/client/target.h"

namespace kraken::tools {
namespace {

using nlohmann::json;

/// How closely a key of "auths" names the repository; 0 if it does not. A URL stands for its host, whatever its path.
/// Podman also has HOST/PREFIX.
std::size_t closeness(std::string_view key, const std::string& server, const std::string& repository) {
  if (client::take_scheme(key) != client::Scheme::kAny) return key.substr(0, key.find('/')) == server ? 1 : 0;
  if (key.ends_with('/')) key.remove_suffix(1);
  return fmt::format("{}/{}/", server, repository).starts_with(fmt::format("{}/", key)) ? 1 + key.size() : 0;
}

SavedCredential credential_in(const json& settings, const std::string& server, const std::string& repository) {
  if (!settings.is_object()) return {};
  if (std::string helper = text_at(settings.value("credHelpers", json()), server); !helper.empty())
    return {.helper = std::move(helper)};
  const json logins = settings.value("auths", json());
  if (!logins.is_object()) return {};
  const json* closest = nullptr;
  std::size_t best = 0;
  for (auto entry = logins.begin(); entry != logins.end(); ++entry) {
    const std::size_t rank = closeness(entry.key(), server, repository);
    if (rank > best) closest = &entry.value();
    best = std::max(best, rank);
  }
  if (closest == nullptr) return {};
  if (std::string both = text_at(*closest, "auth"); !both.empty()) return {.password = std::move(both)};
  if (const std::string password = text_at(*closest, "password"); !password.empty())
    return {.password = base64(text_at(*closest, "username") + ":" + password)};
  return {.helper = text_at(settings, "credsStore")};
}

}  // namespace

Result<SavedCredential> find_credential(std::string_view text, std::string_view path, const std::string& server,
                                        const std::string& repository) {
  if (trim(text, " \t\r\n").empty()) return SavedCredential();
  const auto settings = parse_json(text);
  if (!settings)
    return fail(Code::kInvalidArgument, "{}: {}; correct or remove the file", path, settings.error().detail);
  return credential_in(*settings, server, repository);
}

}  // namespace kraken::tools
