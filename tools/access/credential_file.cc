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

/// How closely a key of "auths" names the repository; 0 if it does not. A URL stands for its host, whatever its path,
/// and so does the root of the API. Podman also has HOST/PREFIX.
std::size_t closeness(std::string_view key, const std::string& server, const std::string& repository) {
  if (client::take_scheme(key) != client::Scheme::kAny) return key.substr(0, key.find('/')) == server ? 1 : 0;
  if (key.ends_with('/')) key.remove_suffix(1);
  if (fmt::format("{}/{}/", server, repository).starts_with(fmt::format("{}/", key))) return 1 + key.size();
  return key == server + "/v1" || key == server + "/v2" ? 1 : 0;
}

const json* closest_entry(const json& logins, const std::string& server, const std::string& repository) {
  if (!logins.is_object()) return nullptr;
  const json* closest = nullptr;
  std::size_t best = 0;
  for (auto entry = logins.begin(); entry != logins.end(); ++entry) {
    const std::size_t rank = closeness(entry.key(), server, repository);
    if (rank > best) closest = &entry.value();
    best = std::max(best, rank);
  }
  return closest;
}

Result<SavedCredential> read_login(const json& entry) {
  SavedCredential saved{.user = text_at(entry, "username"),
                        .password = text_at(entry, "password"),
                        .identity_token = text_at(entry, "identitytoken"),
                        .registry_token = text_at(entry, "registrytoken")};
  std::string encoded = text_at(entry, "auth");
  // The program base64 wraps its lines, and some writers leave out the padding.
  std::erase_if(encoded, [](char c) { return c == '\r' || c == '\n'; });
  if (encoded.empty()) return saved;
  encoded.resize((encoded.size() + 3) / 4 * 4, '=');
  const std::string both = from_base64(encoded).value_or("");
  if (!both.contains(':')) return fail(Code::kInvalidArgument, "`auth` is not USER:PASSWORD in base64; log in again");
  saved.user = both.substr(0, both.find(':'));
  saved.password = both.substr(both.find(':') + 1);
  return saved;
}

}  // namespace

Result<SavedCredential> find_credential(std::string_view text, std::string_view path, const std::string& server,
                                        const std::string& repository) {
  if (trim(text, " \t\r\n").empty()) return SavedCredential();
  const auto settings = parse_json(text);
  if (!settings)
    return fail(Code::kInvalidArgument, "{}: {}; correct or remove the file", path, settings.error().detail);
  if (!settings->is_object()) return SavedCredential();
  if (std::string helper = text_at(settings->value("credHelpers", json()), server); !helper.empty())
    return SavedCredential{.helper = std::move(helper)};
  // Docker's first format has only the logins.
  const json logins = path.ends_with(".dockercfg") ? *settings : settings->value("auths", json());
  const json* const entry = closest_entry(logins, server, repository);
  if (entry != nullptr) {
    auto saved = read_login(*entry);
    if (!saved) return std::unexpected(saved.error().within(fmt::format("{}: the login for {}", path, server)));
    if (saved->has_secret()) return saved;
  }
  return SavedCredential{.helper = text_at(*settings, "credsStore"), .is_listed = entry != nullptr};
}

}  // namespace kraken::tools
