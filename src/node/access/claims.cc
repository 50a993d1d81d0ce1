#include "src/node/access/claims.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/core/pattern_set.h"
#include "src/registry/auth/subject.h"

namespace kraken::access {
namespace {

using nlohmann::json;

constexpr std::size_t kNameMax = 255;
constexpr const char* kClaimRemedy = "; have the identity provider put it into the ID token, not only into UserInfo";

/// `name` is a top-level claim or, with a leading slash, a JSON pointer. A missing claim is null.
json claim_at(const json& claims, const std::string& name) try {
  return name.starts_with('/') ? claims.value(json::json_pointer(name), json()) : claims.value(name, json());
} catch (const json::exception&) {
  return {};
}

json as_list(json claim) { return claim.is_array() ? std::move(claim) : json::array({std::move(claim)}); }

bool matches_any(const json& values, const std::vector<std::string>& patterns) {
  PatternSet set;
  for (const std::string& pattern : patterns) set.add_glob(pattern);
  return std::any_of(values.begin(), values.end(), [&](const json& value) {
    if (value.is_null() || value.is_structured()) return false;
    return !set.matches(value.is_string() ? value.get<std::string>() : value.dump()).empty();
  });
}

/// "" if the claim cannot be a name.
std::string name_in(const json& claim) {
  std::string name = claim.is_string() ? claim.get<std::string>() : "";
  return name.size() <= kNameMax ? name : "";
}

std::vector<std::string> local_groups(const config::Issuer& issuer, const std::string& group) {
  if (!issuer.group_map.empty()) {
    const auto found = issuer.group_map.find(group);
    return found == issuer.group_map.end() ? std::vector<std::string>() : found->second;
  }
  if (group.empty() || group == "users" || group == "agents") return {};
  // Any customer can create an organization with the name of a local group.
  return {(issuer.admits_strangers() ? issuer.issuer + "/" : "") + escape_claim(group)};
}

}  // namespace

Result<std::string> subject_of_claims(const config::Issuer& issuer, const json& claims) {
  const json verified = claim_at(claims, "email_verified");  // Cognito sends it as text
  const auto relies_on = [&](const std::string& claim) {
    return issuer.user == claim || issuer.claims.contains(claim);
  };
  if ((verified == false || verified == "false") && (relies_on("email") || relies_on("/email")))
    return fail(Code::kDenied, "the identity provider has not verified the email address; verify it there");
  for (const auto& [name, patterns] : issuer.claims)
    if (!matches_any(as_list(claim_at(claims, name)), patterns))
      return fail(Code::kDenied, "token claim \"{}\" is missing or does not have a required value{}", name,
                  claim_at(claims, name).is_null() ? kClaimRemedy : "");
  const std::string user = name_in(claim_at(claims, issuer.user));
  if (user.empty())
    return fail(Code::kDenied, "token claim \"{}\" is missing or is not a valid username{}", issuer.user, kClaimRemedy);

  Subject subject{subject_prefix(issuer) + escape_claim(user)};
  if (issuer.groups.empty()) return subject.str();
  for (const json& group : as_list(claim_at(claims, issuer.groups)))
    for (const std::string& local : local_groups(issuer, name_in(group)))
      subject.groups.push_back("group:" + escape_name(local));
  if (claim_at(claims, "_claim_names").contains(issuer.groups)) subject.groups.emplace_back(kGroupsOmitted);
  return subject.str();
}

}  // namespace kraken::access
