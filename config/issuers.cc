#include "config/issuers.h"

#include <algorithm>
#include <array>

#include "config/host.h"
#include "config/tree.h"

namespace kraken::config {
namespace {

constexpr std::array<std::string_view, 2> kAlgorithms{"RS256", "ES256"};
constexpr std::size_t kIssuersMax = 32;

struct Member {
  std::string_view name;
  std::string Issuer::* at;
};
constexpr std::array<Member, 7> kMembers{{{"issuer", &Issuer::issuer},
                                          {"audience", &Issuer::audience},
                                          {"jwks", &Issuer::jwks},
                                          {"certificates", &Issuer::certificates},
                                          {"user", &Issuer::user},
                                          {"groups", &Issuer::groups},
                                          {"realm", &Issuer::realm}}};

/// Whoever could change the keys on their way here could log in as anybody.
bool is_safe_place(std::string_view jwks) {
  constexpr std::string_view kPlain = "http://";
  if (!jwks.starts_with(kPlain)) return jwks.starts_with('/') || jwks.starts_with("https://");
  jwks.remove_prefix(kPlain.size());
  return is_loopback(jwks.substr(0, jwks.find_first_of(":/")));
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
    if (key != "algorithms" || value.kind != Tree::Kind::kList)
      return fail(Code::kInvalidArgument,
                  "has the unknown or malformed key \"{}\"; valid keys are issuer, audience, jwks, certificates, "
                  "algorithms (a list), user, groups and realm",
                  key);
    for (const Tree& one : value.list) {
      if (std::ranges::find(kAlgorithms, one.scalar) == kAlgorithms.end())
        return fail(Code::kInvalidArgument, "has the unsupported algorithm \"{}\"; supported algorithms are {}",
                    one.scalar, fmt::join(kAlgorithms, " and "));
      out.algorithms.push_back(one.scalar);
    }
  }
  if (out.algorithms.empty()) out.algorithms.assign(kAlgorithms.begin(), kAlgorithms.end());
  if (out.issuer.empty() || out.audience.empty() || (out.jwks.empty() && out.certificates.empty()))
    return fail(Code::kInvalidArgument, "needs issuer, audience, and jwks or certificates");
  if (out.issuer.find_first_of(" \t") != std::string::npos)
    return fail(Code::kInvalidArgument, "has whitespace in `issuer`");
  if (!out.jwks.empty() && !is_safe_place(out.jwks))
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
    entry.at_path("algorithms") = Tree::texts(issuer.algorithms);
    tree.list.push_back(std::move(entry));
  }
  return tree;
}

}  // namespace kraken::config
