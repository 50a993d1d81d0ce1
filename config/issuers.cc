#include "config/issuers.h"

#include <algorithm>
#include <array>

#include "config/address.h"
#include "config/tree.h"
#include "config/values.h"

namespace kraken::config {
namespace {

constexpr std::array<std::string_view, 2> kAlgorithms{"RS256", "ES256"};
constexpr std::size_t kIssuersMax = 32;

struct Member {
  std::string_view name;
  std::string Issuer::* at;
};
constexpr std::array<Member, 13> kMembers{{{"issuer", &Issuer::issuer},
                                           {"audience", &Issuer::audience},
                                           {"jwks", &Issuer::jwks},
                                           {"certificates", &Issuer::certificates},
                                           {"user", &Issuer::user},
                                           {"groups", &Issuer::groups},
                                           {"realm", &Issuer::realm},
                                           {"discovery", &Issuer::discovery},
                                           {"ca", &Issuer::ca},
                                           {"token_file", &Issuer::token_file},
                                           {"client_id", &Issuer::client_id},
                                           {"client_secret", &Issuer::client_secret},
                                           {"scopes", &Issuer::scopes}}};

/// These sign tokens for all their customers under one `iss`, and the customer chooses the audience.
constexpr std::array<std::string_view, 8> kSharedIssuers{"token.actions.githubusercontent.com",
                                                         "gitlab.com",
                                                         "accounts.google.com",
                                                         "agent.buildkite.com",
                                                         "app.terraform.io",
                                                         "oidc.codefresh.io",
                                                         "api.pulumi.com/oidc",
                                                         "oauth2.sigstore.dev/auth"};

Result<Issuer::Lists> lists_of(const std::string& key, const Tree& tree) {
  Issuer::Lists lists;
  for (const auto& [name, value] : tree.map) {
    for (const Tree& item : value.list.empty() ? std::vector{value} : value.list) {
      if (item.kind != Tree::Kind::kScalar || item.scalar.find_first_not_of('*') == std::string::npos)
        return fail(Code::kInvalidArgument, "has an invalid {}.{}; use a string or a list of strings, other than \"*\"",
                    key, name);
      lists[name].push_back(item.scalar);
    }
  }
  return lists;
}

Result<Issuer> issuer_of(const Tree& entry) {
  if (entry.kind != Tree::Kind::kMap)
    return fail(Code::kInvalidArgument, "must be a map of {{issuer, audience, jwks}}");
  Issuer out;
  for (const auto& [key, value] : entry.map) {
    const auto* const member = std::ranges::find(kMembers, key, &Member::name);
    if (member != kMembers.end() && value.kind == Tree::Kind::kScalar) {
      out.*member->at = value.scalar;
      continue;
    }
    if (member != kMembers.end()) return fail(Code::kInvalidArgument, "has an invalid `{}`; it must be text", key);
    if (key == "login_lifetime") {
      out.login_lifetime = parse_duration(value.scalar).value_or(Duration());
      if (*out.login_lifetime < std::chrono::seconds(1) || *out.login_lifetime > kLoginLifetimeMax)
        return fail(Code::kInvalidArgument, "has an invalid login_lifetime; use a duration from 1s to 30d, such as 4h");
      continue;
    }
    if ((key == "claims" || key == "group_map") && value.kind == Tree::Kind::kMap) {
      KR_TRY((key == "claims" ? out.claims : out.group_map), lists_of(key, value));
      continue;
    }
    if (key != "algorithms" || value.kind != Tree::Kind::kList)
      return fail(Code::kInvalidArgument,
                  "has the unknown or malformed key \"{}\"; valid keys are issuer, audience, jwks, certificates, "
                  "algorithms (a list), user, groups, realm, discovery, ca, token_file, client_id, client_secret, "
                  "scopes, login_lifetime, claims (a "
                  "map) and group_map (a map)",
                  key);
    for (const Tree& one : value.list) {
      if (std::ranges::find(kAlgorithms, one.scalar) == kAlgorithms.end())
        return fail(Code::kInvalidArgument, "has the unsupported algorithm \"{}\"; supported algorithms are {}",
                    one.scalar, fmt::join(kAlgorithms, " and "));
      out.algorithms.push_back(one.scalar);
    }
  }
  if (out.audience.empty()) out.audience = out.client_id;
  if (out.algorithms.empty()) out.algorithms.assign(kAlgorithms.begin(), kAlgorithms.end());
  const bool has_keys = !out.jwks.empty() || !out.certificates.empty() || !out.discovery.empty();
  if (out.issuer.empty() || out.audience.empty() || (!has_keys && !is_secure_url(out.issuer)))
    return fail(Code::kInvalidArgument,
                "needs issuer, audience, and jwks or certificates unless the issuer is an https:// URL");
  if (!has_keys)
    out.discovery = out.issuer + (out.issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
  if (!out.discovery.empty() && !is_secure_url(out.discovery))
    return fail(Code::kInvalidArgument, "has the invalid discovery \"{}\"; use an https:// URL", out.discovery);
  if (!out.group_map.empty() && out.groups.empty())
    return fail(Code::kInvalidArgument, "has group_map without a `groups` claim");
  if (out.issuer.find_first_of(" \t") != std::string::npos)
    return fail(Code::kInvalidArgument, "has whitespace in `issuer`");
  if (!out.jwks.empty() && !out.jwks.starts_with('/') && !is_secure_url(out.jwks))
    return fail(Code::kInvalidArgument, "has the invalid jwks \"{}\"; use a file path or an https:// URL", out.jwks);
  return out;
}

}  // namespace

Result<std::vector<Issuer>> issuers_of(const Tree& tree) {
  if (tree.kind != Tree::Kind::kList)
    return fail(Code::kInvalidArgument, "must be a list of {{issuer, audience, jwks}}");
  if (tree.list.size() > kIssuersMax) return fail(Code::kInvalidArgument, "has more than {} issuers", kIssuersMax);
  std::vector<Issuer> out;
  for (const Tree& entry : tree.list) {
    auto issuer = issuer_of(entry);
    if (!issuer)
      return fail(Code::kInvalidArgument, "has an issuer ({}) that {}", entry.where(), issuer.error().detail);
    if (std::ranges::find(out, issuer->issuer, &Issuer::issuer) != out.end())
      return fail(Code::kInvalidArgument, "has the issuer {} twice ({})", issuer->issuer, entry.where());
    out.push_back(*std::move(issuer));
  }
  return out;
}

Tree tree_of(const std::vector<Issuer>& issuers) {
  Tree tree;
  tree.kind = Tree::Kind::kList;
  for (const Issuer& issuer : issuers) {
    Tree entry;
    for (const Member& member : kMembers)
      if (!(issuer.*member.at).empty()) entry.at_path(member.name) = Tree::text(issuer.*member.at);
    if (issuer.login_lifetime)
      entry.at_path("login_lifetime") =
          Tree::text(fmt::format("{}s", *issuer.login_lifetime / std::chrono::seconds(1)));
    entry.at_path("algorithms") = Tree::texts(issuer.algorithms);
    for (const auto& [key, lists] : {std::pair("claims", &issuer.claims), std::pair("group_map", &issuer.group_map)}) {
      for (const auto& [name, values] : *lists) {
        entry.at_path(key).kind = Tree::Kind::kMap;
        entry.at_path(key).map.emplace_back(name, Tree::texts(values));
      }
    }
    tree.list.push_back(std::move(entry));
  }
  return tree;
}

bool is_secure_url(std::string_view url) {
  return (url.starts_with("https://") || url.starts_with("http://")) && !is_plaintext(url, false);
}

bool Issuer::admits_strangers() const {
  constexpr std::string_view kScheme = "https://";
  std::string_view name = issuer;
  if (name.starts_with(kScheme)) name.remove_prefix(kScheme.size());
  if (name.ends_with('/')) name.remove_suffix(1);
  return claims.empty() && std::ranges::find(kSharedIssuers, name) != kSharedIssuers.end();
}

}  // namespace kraken::config
