#include "config/scalars.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "config/address.h"
#include "config/text.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

/// What word processors and web pages put where a quote or a space was.
constexpr std::array<std::string_view, 8> kLookalikes{"\xE2\x80\x9C", "\xE2\x80\x9D", "\xE2\x80\x9E", "\xE2\x80\x98",
                                                      "\xE2\x80\x99", "\xC2\xA0",     "\xE2\x80\x8B", "\xEF\xBB\xBF"};

/// Keys whose values name hosts, with or without a scheme. Any @ in them ends a login.
constexpr auto kHostKeys = std::to_array<std::string_view>(
    {"addr", "address", "addrs", "aliases", "allow_redirect", "dns", "endpoint", "host", "hosts", "mirrors",
     "namenodes", "names", "peer_host", "realms", "static", "trusted_networks", "trusted_proxies"});

/// Keys whose values are addresses that may have an @ in their path.
constexpr auto kAddressKeys = std::to_array<std::string_view>({"discovery", "docker_host", "jwks", "realm"});

/// Endings of keys whose values may be any bytes.
constexpr auto kSecretEndings = std::to_array<std::string_view>(
    {"password", "password_hash", "token", "secret", "secret_access_key", "access_blob", "connection_string"});

constexpr std::string_view kHasUserPart =
    "has a user name or password before the host; remove it, and give credentials in their own keys, such as "
    "`security.basic` of a registry or `headers` of a webhook";

/// What follows the key's name in a sentence; empty if the text is fine.
std::string spelling_error(const std::string& text) {
  // Not "robot$ci", which is how Harbor names accounts.
  static const RE2 kVariable(R"((?:^|[^[:alnum:]])\$([A-Za-z_]\w*)|\$([A-Z_][A-Z0-9_]*)\b)");
  if (!is_utf8(text)) return "is not valid UTF-8; save the file as UTF-8";
  if (std::ranges::any_of(kLookalikes, [&](std::string_view one) { return text.contains(one); }))
    return "contains a typographic quote or space; retype it in ASCII";
  if (text.size() > 1 && text.front() == text.back() && (text.front() == '"' || text.front() == '\''))
    return "is in two pairs of quotes; remove one pair";
  if (std::string alone, in_word; RE2::PartialMatch(text, kVariable, &alone, &in_word))
    return fmt::format("contains ${0}, which is not expanded; write ${{{0}}}", alone + in_word);
  if (text.contains("$(") || text.contains('`'))
    return "contains a command, but command substitution is not supported; use an environment variable";
  if (text == "~" || text.starts_with("~/"))
    return "starts with ~, which is not expanded to the home directory; use the full path";
  return {};
}

/// The part of an absolute path that does not exist yet: a directory that does may have any name.
std::string without_existing_directory(const std::string& text) {
  if (!text.starts_with('/')) return text;
  std::error_code ec;
  std::size_t end = text.size();
  while (end > 0 && !std::filesystem::is_directory(text.substr(0, end), ec)) end = text.rfind('/', end - 1);
  return text.substr(end);
}

void add_scalar_errors(const std::string& path, const Tree& value, std::vector<std::string>& out) {
  const std::string key = lower_case(path.substr(path.rfind('.') + 1));
  const auto ends_key = [&](std::string_view ending) { return key.ends_with(ending); };
  if (key == "headers" || (value.map.empty() && std::ranges::any_of(kSecretEndings, ends_key))) return;
  const auto add = [&](const Tree& at, const std::string& subject, std::string_view error) {
    if (!error.empty()) out.push_back(fmt::format("{}: {} {}", at.where(), subject, error));
  };
  const bool is_url = key.ends_with("url");   // its path or query may hold a token
  const bool is_from_flag = value.line == 0;  // and so through a shell already
  const bool is_address = is_url || std::ranges::contains(kAddressKeys, key) || value.scalar.contains("://");
  const bool has_login =
      std::ranges::contains(kHostKeys, key) ? value.scalar.contains('@') : is_address && has_user_part(value.scalar);
  if (has_login) {
    add(value, path, kHasUserPart);
  } else if (!is_url && !is_from_flag && !spelling_error(value.scalar).empty()) {
    add(value, path, spelling_error(without_existing_directory(value.scalar)));
  }
  for (const Tree& item : value.list) add_scalar_errors(path, item, out);
  for (const auto& [name, item] : value.map) {
    const bool is_host = key == "hashstate" || (key == "remotes" && (name.contains(':') || !item.list.empty()));
    if (is_host && name.contains('@')) {
      add(item, "a key of " + path, kHasUserPart);
      continue;
    }
    add(item, "a key of " + path, spelling_error(name));
    add_scalar_errors(path + "." + name, item, out);
  }
}

}  // namespace

std::vector<std::string> scalar_errors(const std::string& path, const Tree& value) {
  std::vector<std::string> errors;
  add_scalar_errors(path, value, errors);
  return errors;
}

}  // namespace kraken::config
