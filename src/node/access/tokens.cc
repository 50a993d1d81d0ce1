#include "src/node/access/tokens.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/text.h"
#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/core/json_text.h"
#include "src/core/names.h"
#include "src/net/identity.h"
#include "src/net/signature.h"

namespace kraken::access {
namespace {

using http::Verb;
using nlohmann::json;
using std::chrono::seconds;

constexpr std::size_t kScopesMax = 32;
constexpr std::size_t kScopeBytesMax = 4096;
constexpr std::size_t kTokenBytesMax = 12 * 1024;  // fits a header limit of 16 KB
constexpr seconds kSkew{60};                       // of the nodes' clocks
constexpr std::chrono::hours kKeep{1};             // behind its end: some go on with what they began
constexpr std::string_view kAlgorithm = "ES256";

std::int64_t number_of(WallTime time) { return std::chrono::duration_cast<seconds>(time.time_since_epoch()).count(); }

}  // namespace

std::vector<Scope> scopes_in(const json& claims) {
  std::vector<Scope> out;
  const auto access = claims.find("access");
  if (access == claims.end() || !access->is_array()) return out;
  for (const json& entry : *access) {
    if (!entry.is_object() || text_at(entry, "type") == "registry" || text_at(entry, "name").empty()) continue;
    Scope scope{.repository = text_at(entry, "name"), .actions = {}};
    if (const auto actions = entry.find("actions"); actions != entry.end() && actions->is_array())
      for (const json& action : *actions)
        if (action.is_string()) scope.actions.push_back(action.get<std::string>());
    out.push_back(std::move(scope));
  }
  return out;
}

bool has_catalog_scope(const json& claims) {
  const auto access = claims.find("access");
  return access != claims.end() && std::any_of(access->begin(), access->end(), [](const json& entry) {
           return entry.is_object() && text_at(entry, "type") == "registry" && text_at(entry, "name") == "catalog";
         });
}

std::string_view action_for(Verb verb) {
  switch (verb) {
    case Verb::kList:
    case Verb::kPull:
      return "pull";
    case Verb::kPush:
    case Verb::kOverwrite:
      return "push";
    default:
      return "delete";
  }
}

bool Scope::covers(Verb verb, std::string_view name) const {
  return repository == name && std::ranges::contains(actions, action_for(verb));
}

bool Token::covers(Verb verb, std::string_view repository) const {
  return !is_limited || std::ranges::any_of(scopes, [&](const Scope& scope) { return scope.covers(verb, repository); });
}

Result<std::vector<Scope>> parse_scopes(const std::vector<std::string>& values) {
  constexpr std::string_view kType = "repository:";
  std::vector<Scope> out;
  for (const std::string_view value : values) {
    if (value.size() > kScopeBytesMax)
      return fail(Code::kTooLarge, "scope is longer than {} characters", kScopeBytesMax);
    for (const std::string_view one : split(value, ' ')) {
      const auto colon = one.rfind(':');
      if (!one.starts_with(kType) || colon < kType.size()) continue;
      Scope scope{.repository = std::string(one.substr(kType.size(), colon - kType.size())), .actions = {}};
      for (const std::string_view action : split(one.substr(colon + 1), ',')) {
        for (const std::string_view known : {"pull", "push", "delete"})
          if ((action == known || action == "*") && !std::ranges::contains(scope.actions, known))
            scope.actions.emplace_back(known);
      }
      if (!Repository::parse(scope.repository)) continue;
      if (out.size() == kScopesMax) return fail(Code::kTooLarge, "too many scopes requested (limit {})", kScopesMax);
      out.push_back(std::move(scope));
    }
  }
  return out;
}

Tokens::Tokens(std::shared_ptr<const net::Certificates> certificates) : certificates_(std::move(certificates)) {}

std::string Tokens::service() const {
  const auto own = net::Identity::parse(certificates_->identity());
  return own ? own->cluster : std::string();
}

Result<std::string> Tokens::sign(const Token& token, WallTime now) const {
  json access = json::array();
  for (const Scope& scope : token.scopes)
    access.push_back({{"type", "repository"}, {"name", scope.repository}, {"actions", scope.actions}});
  json claims{{"iss", certificates_->identity()},
              {"aud", service()},
              {"sub", token.subject},
              {"mark", token.mark},
              {"iat", number_of(now)},
              {"exp", number_of(token.until)},
              {"access", std::move(access)}};
  if (!token.lists_catalog) claims["catalog"] = false;
  if (!token.issuer.empty()) claims["via"] = token.issuer;
  if (token.is_login) claims["login"] = true;
  if (token.began) claims["began_ms"] = token.began->time_since_epoch() / std::chrono::milliseconds(1);
  const net::TlsFiles own = certificates_->files();
  KR_TRY(const std::string certificate, net::certificate_of(own));
  const json header{{"alg", kAlgorithm}, {"typ", "JWT"}, {"x5c", {base64(certificate)}}};
  std::string text = base64url(header.dump()) + "." + base64url(claims.dump());
  KR_TRY(const std::string signature, net::sign(own, text));
  return text + "." + base64url(signature);
}

/// The key comes with the token, and is good for nothing but its certificate: one that our authority has signed for a
/// node of this cluster. Nothing else of the header is looked at, and there is one algorithm.
Result<Tokens::Verified> Tokens::verify(const std::string& text, WallTime now) const {
  const auto first = text.find('.');
  const auto last = text.rfind('.');
  if (text.size() > kTokenBytesMax || first == last) return fail(Code::kDenied, "malformed token");
  const json header = jwt_object(std::string_view(text).substr(0, first));
  const json claims = jwt_object(std::string_view(text).substr(first + 1, last - first - 1));
  const auto chain = header.find("x5c");
  if (text_at(header, "alg") != kAlgorithm || header.contains("crit") || chain == header.end() || !chain->is_array() ||
      chain->size() != 1 || !chain->front().is_string())
    return fail(Code::kDenied, "the token was not issued by a node");
  const auto certificate = from_base64(chain->front().get<std::string>());
  const auto signature = from_base64url(std::string_view(text).substr(last + 1));
  if (!certificate || !signature) return fail(Code::kDenied, "the token was not issued by a node");
  KR_TRY(const std::string signer, net::signer_of(std::string_view(text).substr(0, last), *signature, *certificate,
                                                  certificates_->files().authorities, now));
  const auto own = net::Identity::parse(certificates_->identity());
  if (!own || !own->has_mate(signer, own->role) || text_at(claims, "iss") != signer ||
      text_at(claims, "aud") != own->cluster)
    return fail(Code::kDenied, "the token was not issued by this cluster");
  KR_TRY(const WallTime signer_expires, certificates_->trust().check_signer(*certificate));
  const auto begin = time_at(claims, "iat");
  const auto end = time_at(claims, "exp");
  if (!begin || !end || *begin > now + kSkew)
    return fail(Code::kDenied, "the token's validity period is missing or has not started");
  const bool is_login = claims.value("login", json()) == true;
  std::optional<WallTime> began;
  if (const json ms = claims.value("began_ms", json()); ms.is_number_integer())
    began = WallTime(std::chrono::milliseconds(ms.get<std::int64_t>()));
  return Verified{.token = {.subject = text_at(claims, "sub"),
                            .mark = text_at(claims, "mark"),
                            .scopes = scopes_in(claims),
                            .until = *end,
                            .is_limited = !is_login,
                            .lists_catalog = claims.value("catalog", json(true)) == true,
                            .issuer = text_at(claims, "via"),
                            .is_login = is_login,
                            .began = began},
                  .signer_expires = signer_expires};
}

bool Tokens::is_own(std::string_view text) const {
  if (text_at(unverified_claims(text), "aud") != service()) return false;
  const json chain = jwt_object(text.substr(0, text.find('.'))).value("x5c", json());
  if (!chain.is_array() || chain.empty() || !chain.front().is_string()) return false;
  // Two clusters may have the same name.
  const auto last = text.rfind('.');
  const auto issued = time_at(unverified_claims(text), "iat");
  return issued && net::signer_of(text.substr(0, last), from_base64url(text.substr(last + 1)).value_or(""),
                                  from_base64(chain.front().get<std::string>()).value_or(""),
                                  certificates_->files().authorities, *issued);
}

std::string Tokens::cache_key(std::string_view text) const {
  return fmt::format("{}{}", Digest::of(text).raw(), certificates_->trust().generation());
}

std::optional<Token> Tokens::known(std::string_view text, WallTime now, seconds grace) const {
  auto token = known_.find(cache_key(text), now);
  if (token && now > token->until + kSkew + grace) token.reset();
  return token;
}

Result<Token> Tokens::read(const std::string& text, WallTime now, seconds grace) const {
  std::string key = cache_key(text);
  auto token = known_.find(key, now);
  if (!token) {
    KR_TRY(const Verified verified, verify(text, now));
    token = verified.token;
    known_.add(std::move(key), *token, std::min<WallTime>(token->until + kKeep, verified.signer_expires), now);
  }
  if (now > token->until + kSkew + grace)
    return fail(Code::kDenied, "{}", token->is_login ? "the login has expired; log in again" : "the token has expired");
  return *std::move(token);
}

}  // namespace kraken::access
