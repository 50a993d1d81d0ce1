#include "config/doubts.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <map>

#include "config/host.h"
#include "config/text.h"
#include "config/values.h"

namespace kraken::config {
namespace {

/// What word processors and web pages put where a quote or a space was.
constexpr std::array<std::string_view, 8> kLookalikes{"\xE2\x80\x9C", "\xE2\x80\x9D", "\xE2\x80\x9E", "\xE2\x80\x98",
                                                      "\xE2\x80\x99", "\xC2\xA0",     "\xE2\x80\x8B", "\xEF\xBB\xBF"};

bool is_name_start(char c) { return std::isalpha(static_cast<unsigned char>(c)) != 0 || c == '_'; }

/// "$NAME" at the first place where one stands; empty: nowhere.
std::string shell_variable(std::string_view text) {
  for (std::size_t at = text.find('$'); at != std::string_view::npos; at = text.find('$', at + 1)) {
    if (at + 1 >= text.size() || !is_name_start(text[at + 1])) continue;
    std::size_t end = at + 1;
    while (end < text.size() && (is_name_start(text[end]) || std::isdigit(static_cast<unsigned char>(text[end])) != 0))
      ++end;
    return std::string(text.substr(at, end - at));
  }
  return {};
}

/// What follows the option's name in a sentence; empty: nothing.
std::string doubt_of_scalar(Kind kind, const std::string& text) {
  if (kind == Kind::kDuration && !doubt_of_duration(text).empty()) return doubt_of_duration(text);
  if (kind == Kind::kBytes && !doubt_of_size(text).empty()) return doubt_of_size(text);
  if (!is_utf8(text)) return "is not valid UTF-8; save the file as UTF-8";
  if (std::ranges::any_of(kLookalikes, [&](std::string_view one) { return text.find(one) != std::string::npos; }))
    return fmt::format("is \"{}\", which contains a typographic quote or space; retype it in ASCII", text);
  if (text.size() > 1 && text.front() == text.back() && (text.front() == '"' || text.front() == '\''))
    return fmt::format("is {}, quotes included; remove one pair", text);
  if (const std::string name = shell_variable(text); !name.empty())
    return fmt::format("is \"{}\"; to expand {}, write ${{{}}}", text, name, name.substr(1));
  if (text.find("$(") != std::string::npos || text.find('`') != std::string::npos)
    return fmt::format("is \"{}\", but command substitution is not supported; use an environment variable", text);
  if (kind == Kind::kPath && (text == "~" || text.starts_with("~/")))
    return fmt::format("is \"{}\", but ~ is not expanded to the home directory; use the full path", text);
  return {};
}

/// Of a key of an entry of `backends`. The sentence belongs here, and not to what a backend lacks: whoever relies on
/// this one would learn too late that nothing happened. Nodes with such a file have been running, so it keeps none from
/// starting.
std::string doubt_of_backend(const std::string& key, const Tree& value) {
  if (key != "delete" || value.kind == Tree::Kind::kNull) return {};
  if (value.scalar == "tags" || value.scalar == "never" || value.scalar == "all") return {};
  return fmt::format(
      "is \"{}\", which is treated as `tags`: tags are deleted from the backend and blobs are kept. Use `all` to "
      "delete garbage-collected blobs too, or `never` to delete nothing",
      value.scalar);
}

/// Whether a key inside a list or map, such as a backend, holds credentials.
bool is_secret(std::string key) {
  std::ranges::transform(key, key.begin(), [](unsigned char c) { return std::tolower(c); });
  constexpr std::array kSuffixes{"password",    "token",   "secret",       "secret_access_key",
                                 "access_blob", "headers", "download_url", "connection_string"};
  return std::ranges::any_of(kSuffixes, [&](std::string_view suffix) { return key.ends_with(suffix); });
}

void check_hosts(const std::vector<HashstateEntry>& hashstate, std::vector<std::string>& out) {
  std::map<std::string, const HashstateEntry*> known;
  for (const HashstateEntry& one : hashstate) {
    if (const std::string wrong = wrong_host(one.host); !wrong.empty())
      out.push_back(fmt::format("the host of {} in the hashstate {}", one.label, wrong));
    const auto [first, is_new] = known.emplace(plain_host(one.host), &one);
    if (is_new) continue;
    out.push_back(
        fmt::format("hashstate lists the same host twice, {} as {} and {} as {}; each node needs its own host",
                    first->second->host, first->second->label, one.host, one.label));
  }
}

}  // namespace

void find_doubts(const std::string& path, Kind kind, const Tree& value, std::vector<std::string>& out) {
  if (kind == Kind::kSecret) return;  // any bytes may be one
  const auto tell = [&](const std::string& what, const std::string& doubt) {
    if (!doubt.empty()) out.push_back(fmt::format("{}: {} {}", value.where(), what, doubt));
  };
  if (value.kind == Tree::Kind::kScalar) tell(path, doubt_of_scalar(kind, value.scalar));
  for (const Tree& item : value.list) find_doubts(path, kind, item, out);
  for (const auto& [key, item] : value.map) {
    tell("a key of " + path, doubt_of_scalar(Kind::kText, key));
    if (path.ends_with("backends")) tell(path + "." + key, doubt_of_backend(key, item));
    find_doubts(path + "." + key, is_secret(key) ? Kind::kSecret : kind, item, out);
  }
}

std::string wrong_host(const std::string& host) {
  const bool has_port = host.find(':') != std::string::npos && !is_address(host.substr(0, host.find('%')));
  if (host.find_first_of("/ []") == std::string::npos && !has_port) return {};
  return fmt::format("is \"{}\"; use a host name or IP address without scheme and port", host);
}

std::vector<std::string> doubts(const NodeConfig& config) {
  std::vector<std::string> out;
  check_hosts(config.hashstate, out);
  return out;
}

std::vector<std::string> doubts(const AgentConfig&) { return {}; }

}  // namespace kraken::config
