#include "config/notifications.h"

#include <algorithm>
#include <array>

#include "config/address.h"
#include "config/plaintext.h"
#include "config/tree.h"
#include "config/values.h"
#include "src/core/repository_pattern.h"

namespace kraken::config {
namespace {

constexpr std::size_t kEndpointsMax = 16;
constexpr std::uint64_t kThresholdMax = 1000;
constexpr std::array<std::string_view, 4> kEventActions{"push", "pull", "mount", "delete"};

Result<std::vector<std::string>> words_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kList) return fail(Code::kInvalidArgument, "must be a list");
  std::vector<std::string> out;
  for (const Tree& item : tree.list) {
    if (item.kind != Tree::Kind::kScalar) return fail(Code::kInvalidArgument, "must contain only strings");
    out.push_back(item.scalar);
  }
  return out;
}

/// As docker's registry writes them: each name with a list of values.
Result<std::map<std::string, std::string>> headers_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map of names to values");
  std::map<std::string, std::string> out;
  for (const auto& [name, value] : tree.map) {
    const Tree& one = value.kind == Tree::Kind::kList && value.list.size() == 1 ? value.list.front() : value;
    if (one.kind != Tree::Kind::kScalar) return fail(Code::kInvalidArgument, "must have a single value for {}", name);
    const bool is_line = std::ranges::none_of(name + one.scalar, [](char c) { return c == '\r' || c == '\n'; });
    if (!is_line || name.empty()) return fail(Code::kInvalidArgument, "has the invalid HTTP header {}", name);
    out.emplace(name, one.scalar);
  }
  return out;
}

Result<> read_ignored(const Tree& tree, NotifiedEndpoint& out) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map of {{mediatypes, actions}}");
  for (const auto& [key, value] : tree.map) {
    if (key != "mediatypes" && key != "actions")
      return fail(Code::kInvalidArgument, "has the unknown key \"{}\"; valid keys are mediatypes and actions", key);
    KR_TRY((key == "actions" ? out.ignored_actions : out.ignored_media_types), words_of(value));
  }
  for (const std::string& action : out.ignored_actions)
    if (std::ranges::find(kEventActions, action) == kEventActions.end())
      return fail(Code::kInvalidArgument, "has the unknown action \"{}\"; use {}", action,
                  fmt::join(kEventActions, ", "));
  return {};
}

Result<> read_tls(const Tree& tree, OutboundTls& out) {
  const auto invalid = fail(Code::kInvalidArgument, "must be a map of the file paths ca, cert and key");
  if (tree.kind != Tree::Kind::kMap) return invalid;
  for (const auto& [key, value] : tree.map) {
    if (value.kind != Tree::Kind::kScalar || (key != "ca" && key != "cert" && key != "key")) return invalid;
    (key == "ca" ? out.ca : key == "cert" ? out.cert : out.key) = value.scalar;
  }
  if (!out.key.empty() && out.cert.empty()) return fail(Code::kInvalidArgument, "has a key but no cert");
  return {};
}

Result<> read(const std::string& key, const Tree& value, NotifiedEndpoint& out) {
  if (key == "name") {
    if (value.scalar.contains('\n')) return fail(Code::kInvalidArgument, "must be a single line");
    out.name = value.scalar;
  } else if (key == "url") {
    if (!value.scalar.starts_with("http://") && !value.scalar.starts_with("https://"))
      return fail(Code::kInvalidArgument, "must start with http:// or https://");
    KR_CHECK(check_web_address(value.scalar));
    out.url = value.scalar;
  } else if (key == "headers") {
    KR_TRY(out.headers, headers_of(value));
  } else if (key == "timeout") {
    KR_TRY(out.timeout, parse_duration(value.scalar));
  } else if (key == "threshold") {
    KR_TRY(const std::uint64_t threshold, parse_integer(value.scalar));
    if (threshold > kThresholdMax) return fail(Code::kInvalidArgument, "must be at most {}", kThresholdMax);
    out.threshold = static_cast<std::uint32_t>(std::max<std::uint64_t>(threshold, 1));
  } else if (key == "backoff") {
    KR_TRY(out.backoff, parse_duration(value.scalar));
  } else if (key == "pulls") {
    KR_TRY(out.pulls, parse_boolean(value.scalar));
  } else if (key == "plaintext") {
    KR_TRY(out.plaintext, parse_boolean(value.scalar));
  } else if (key == "tls") {
    return read_tls(value, out.tls);
  } else if (key == "ignore") {
    return read_ignored(value, out);
  } else if (key == "repositories") {
    KR_TRY(out.repositories, words_of(value));
    for (const std::string& pattern : out.repositories) {
      if (const auto parsed = RepositoryPattern::parse(pattern); !parsed) return std::unexpected(parsed.error());
    }
  } else {
    return fail(Code::kInvalidArgument,
                "is an unknown key; valid keys are name, url, headers, tls, plaintext, timeout, threshold, backoff, "
                "pulls, ignore and "
                "repositories");
  }
  return {};
}

Result<NotifiedEndpoint> endpoint_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kMap) return fail(Code::kInvalidArgument, "must be a map of {{name, url, ..}}");
  NotifiedEndpoint out;
  for (const auto& [key, value] : tree.map) {
    auto done = read(key, value, out);
    if (!done) return std::unexpected(std::move(done).error().within(key));
  }
  if (out.name.empty() || out.url.empty()) return fail(Code::kInvalidArgument, "needs a name and a url");
  if (out.timeout < std::chrono::milliseconds(1) || out.backoff < std::chrono::milliseconds(1))
    return fail(Code::kInvalidArgument, "has a duration below 1ms; use one such as 5s");
  KR_CHECK(check_plaintext(out));
  return out;
}

}  // namespace

Result<std::vector<NotifiedEndpoint>> notified_endpoints_of(const Tree& tree) {
  std::vector<NotifiedEndpoint> out;
  if (tree.kind == Tree::Kind::kNull) return out;
  if (tree.kind != Tree::Kind::kList) return fail(Code::kInvalidArgument, "must be a list of {{name, url, ..}}");
  if (tree.list.size() > kEndpointsMax) return fail(Code::kInvalidArgument, "has more than {} entries", kEndpointsMax);
  for (const Tree& entry : tree.list) {
    auto endpoint = endpoint_of(entry);
    if (!endpoint)
      return fail(Code::kInvalidArgument, "has an invalid entry ({}): {}", entry.where(), endpoint.error().detail);
    if (std::ranges::find(out, endpoint->name, &NotifiedEndpoint::name) != out.end())
      return fail(Code::kInvalidArgument, "has two entries named {}; rename one", endpoint->name);
    out.push_back(*std::move(endpoint));
  }
  return out;
}

Tree tree_of(const std::vector<NotifiedEndpoint>& endpoints) {
  Tree tree;
  tree.kind = Tree::Kind::kList;
  for (const NotifiedEndpoint& one : endpoints) {
    Tree entry;
    entry.at_path("name") = Tree::text(one.name);
    entry.at_path("url") = Tree::text(one.url);
    Tree headers;
    headers.kind = Tree::Kind::kMap;
    for (const auto& [name, value] : one.headers) headers.map.emplace_back(name, Tree::text("***"));
    if (!one.headers.empty()) entry.at_path("headers") = std::move(headers);
    entry.at_path("timeout") = Tree::text(format_duration(one.timeout));
    entry.at_path("threshold") = Tree::text(std::to_string(one.threshold));
    entry.at_path("backoff") = Tree::text(format_duration(one.backoff));
    if (!one.tls.ca.empty()) entry.at_path("tls.ca") = Tree::text(one.tls.ca);
    if (!one.tls.cert.empty()) entry.at_path("tls.cert") = Tree::text(one.tls.cert);
    if (!one.tls.key.empty()) entry.at_path("tls.key") = Tree::text(one.tls.key);
    if (one.plaintext) entry.at_path("plaintext") = Tree::text("true");
    if (one.pulls) entry.at_path("pulls") = Tree::text("true");
    if (!one.repositories.empty()) entry.at_path("repositories") = Tree::texts(one.repositories);
    if (!one.ignored_media_types.empty()) entry.at_path("ignore.mediatypes") = Tree::texts(one.ignored_media_types);
    if (!one.ignored_actions.empty()) entry.at_path("ignore.actions") = Tree::texts(one.ignored_actions);
    tree.list.push_back(std::move(entry));
  }
  return tree;
}

}  // namespace kraken::config
