#include "config/issuers.h"

#include <algorithm>
#include <array>

#include "config/address.h"
#include "config/as.h"

namespace kraken::config {
namespace {

constexpr std::size_t kIssuersMax = 32;

/// These sign tokens for all their customers under one `iss`, and the customer chooses the audience.
constexpr std::array<std::string_view, 8> kSharedIssuers{"token.actions.githubusercontent.com",
                                                         "gitlab.com",
                                                         "accounts.google.com",
                                                         "agent.buildkite.com",
                                                         "app.terraform.io",
                                                         "oidc.codefresh.io",
                                                         "api.pulumi.com/oidc",
                                                         "oauth2.sigstore.dev/auth"};

std::vector<std::string> supported_algorithms() { return {"RS256", "ES256"}; }

Result<> check_claim_value(const std::string& value) {
  if (value.find_first_not_of('*') != std::string::npos) return {};
  return fail(Code::kInvalidArgument, "use a string or a list of strings, other than \"*\"");
}

Binding lists_binding(Issuer::Lists& lists) {
  as::NamedTrees printed;
  for (const auto& [name, values] : lists) printed.emplace_back(name, Tree::texts(values));
  const auto read = [&lists](const std::string& name, const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (tree.kind == Tree::Kind::kList && tree.list.empty()) return check_claim_value("");
    return as::list(lists[name], check_claim_value).read(tree, scope);
  };
  std::vector<std::string> sample;
  return as::map(as::list(sample).shape, std::move(printed), "of names to values", read);
}

Binding lifetime_binding(std::optional<Duration>& lifetime) {
  constexpr std::chrono::seconds kSecond(1);
  return as::printed_as(fmt::format("{}s", lifetime.value_or(Duration()) / kSecond),
                        as::duration(lifetime, kSecond, kLoginLifetimeMax));
}

Result<> check_issuer(Issuer& entry, const std::vector<Issuer>& earlier) {
  if (entry.audience.empty()) entry.audience = entry.client_id;
  if (entry.algorithms.empty()) entry.algorithms = supported_algorithms();
  const bool has_keys = !entry.jwks.empty() || !entry.certificates.empty() || !entry.discovery.empty();
  if (entry.issuer.empty() || entry.audience.empty() || (!has_keys && !is_secure_url(entry.issuer)))
    return fail(Code::kInvalidArgument,
                "needs issuer, audience, and jwks or certificates unless the issuer is an https:// URL");
  if (!has_keys)
    entry.discovery = entry.issuer + (entry.issuer.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
  if (!entry.discovery.empty() && !is_secure_url(entry.discovery))
    return fail(Code::kInvalidArgument, "has the invalid discovery \"{}\"; use an https:// URL", entry.discovery);
  if (!entry.group_map.empty() && entry.groups.empty())
    return fail(Code::kInvalidArgument, "has group_map without a `groups` claim");
  if (entry.issuer.find_first_of(" \t") != std::string::npos)
    return fail(Code::kInvalidArgument, "has whitespace in `issuer`");
  if (!entry.jwks.empty() && !entry.jwks.starts_with('/') && !is_secure_url(entry.jwks))
    return fail(Code::kInvalidArgument, "has the invalid jwks \"{}\"; use a file path or an https:// URL", entry.jwks);
  if (std::ranges::contains(earlier, entry.issuer, &Issuer::issuer))
    return fail(Code::kInvalidArgument, "names {}, which is then listed twice", entry.issuer);
  return {};
}

}  // namespace

Fields fields(Issuer& issuer) {
  return {
      {"issuer", as::text(issuer.issuer), "The `iss` of its tokens."},
      {"audience", as::text(issuer.audience), "One of their `aud` values. If empty, `client_id`."},
      {"jwks", as::text(issuer.jwks), "File or HTTPS URL of the public keys."},
      {"certificates", as::path(issuer.certificates), "CA file that verifies `x5c` chains."},
      {"user", as::text(issuer.user), "Claim with the user's name."},
      {"groups", as::text(issuer.groups), "Claim with the user's groups."},
      {"realm", as::text(issuer.realm), "External token endpoint for Docker's password logins."},
      {"discovery", as::text(issuer.discovery), "URL of the OpenID configuration, instead of `jwks`."},
      {"ca", as::path(issuer.ca), "CA file for fetching the keys."},
      {"token_file", as::path(issuer.token_file), "File with a bearer token for fetching the keys."},
      {"client_id", as::text(issuer.client_id), "Client ID for `kraken login --sso`."},
      {"client_secret", as::text(issuer.client_secret), "Its client secret, which nodes publish."},
      {"scopes", as::text(issuer.scopes), "Scopes that it requests."},
      {"login_lifetime", lifetime_binding(issuer.login_lifetime), "How long a login lasts."},
      {"algorithms", as::choices(issuer.algorithms, "algorithm", supported_algorithms()),
       "Accepted signatures. If empty, all."},
      {"claims", lists_binding(issuer.claims), "Required claims, each with its accepted patterns."},
      {"group_map", lists_binding(issuer.group_map), "Maps the issuer's groups to local ones, and ignores all others."},
  };
}

Binding binding_of(std::vector<Issuer>& issuers) {
  return as::entries(
      issuers,
      {.name = "issuer", .subject = "an issuer", .declare = fields, .check = check_issuer, .count_max = kIssuersMax});
}

bool is_secure_url(std::string_view url) {
  return (url.starts_with("https://") || url.starts_with("http://")) && !is_plaintext(url, false);
}

bool Issuer::admits_strangers() const {
  constexpr std::string_view kScheme = "https://";
  std::string_view name = issuer;
  if (name.starts_with(kScheme)) name.remove_prefix(kScheme.size());
  if (name.ends_with('/')) name.remove_suffix(1);
  return claims.empty() && std::ranges::contains(kSharedIssuers, name);
}

}  // namespace kraken::config
