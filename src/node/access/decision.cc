#include "src/node/access/decision.h"

#include <cctype>

#include "src/core/names.h"

namespace kraken::access {
namespace {

using http::Need;
using http::Operation;
using http::Verb;

/// "" for an invalid name, which must not reach a header.
std::string scope_for(const Operation& operation) {
  const Need& need = operation.route.need;
  const std::string& repository = operation.repository;
  if (need.who != Need::Who::kRight || !Repository::parse(repository)) return {};
  const std::string_view action = action_for(need.verb);
  return fmt::format("repository:{}:{}{}", repository, action == "push" ? "pull," : "", action);
}

/// The Host header, without anything that could end a quoted string.
std::string host_of(const Operation& operation) {
  std::string host(operation.headers.first("Host"));
  std::erase_if(host, [](unsigned char c) {
    return std::isalnum(c) == 0 && !std::string_view(".-_:[]").contains(static_cast<char>(c));
  });
  return host;
}

Denial lacks(const Caller& caller, const std::string& permission) {
  Denial denial{403, caller.name() + " does not have " + permission};
  if (caller.subject.ends_with(kGroupsOmitted))
    denial.message +=
        "; the issuer left the groups out of the token because they are too many (_claim_names), so have it send only "
        "those assigned to this application";
  return denial;
}

std::optional<Denial> decide_repository(const Rules& rules, const Caller& caller, const Operation& operation) {
  const Need& need = operation.route.need;
  const std::string& repository = operation.repository;
  if (!rules.allow(caller.subject, need.verb, repository)) {
    if (caller.subject == kAnyone) return Denial{401, "authentication required: anonymous access is not allowed"};
    return lacks(caller, fmt::format("{} permission on {}", name_of(need.verb), repository.substr(0, 255)));
  }
  if (caller.token && !caller.token->covers(need.verb, repository))
    return Denial{401, "insufficient token scope; request a token with scope " + scope_for(operation),
                  "insufficient_scope"};
  return std::nullopt;
}

}  // namespace

std::optional<Denial> decide(const Rules& rules, const Caller& caller, const Operation& operation) {
  const Need& need = operation.route.need;
  if (caller.wait > caller.wait.zero()) return Denial{429, caller.failure, {}, caller.wait};
  if (!caller.failure.empty()) return Denial{401, caller.failure, "invalid_token"};
  const bool is_anonymous = caller.subject == kAnyone;
  switch (need.who) {
    using enum Need::Who;
    case kAnybody:
      return std::nullopt;
    case kLogin:  // an anonymous token shows that the client knows how to log in
      if (!is_anonymous || caller.token) return std::nullopt;
      return Denial{401, "authentication required; log in or request an anonymous token"};
    case kRight:
      return decide_repository(rules, caller, operation);
    case kNamed:
    case kMonitor:
      if (is_anonymous) return Denial{401, "authentication required"};
      if (rules.is_stranger(caller.subject)) return Denial{403, caller.subject + " has no permissions"};
      if (need.who == kNamed) return std::nullopt;
      break;
    case kAgent:
      if (caller.subject.starts_with("agent:")) return std::nullopt;
      [[fallthrough]];
    case kNode:
    case kTeamAdmin:
    case kUndeclared:
      if (is_anonymous) return Denial{401, "authentication required; log in as an administrator"};
      if (need.who == kTeamAdmin ? !rules.allow_somewhere(caller.subject, Verb::kAdmin)
                                 : !rules.allow_everywhere(caller.subject, Verb::kAdmin))
        return lacks(caller, "admin permission");
      break;
  }
  if (caller.is_limited())
    return Denial{401, "the token is limited to repositories; use a password or a certificate", "insufficient_scope"};
  return std::nullopt;
}

http::Answer response_to(const Denial& denial, const Operation& operation, const Realm& realm) {
  const char* const code = denial.status == 401 ? "UNAUTHORIZED" : denial.status == 403 ? "DENIED" : "TOOMANYREQUESTS";
  http::Answer answer = error_response(operation, denial.status, code, denial.message);
  if (denial.status == 429) answer.headers.set("Retry-After", std::to_string(denial.wait.count()));
  if (denial.status != 401) return answer;

  // Exactly one challenge: registry clients that see Basic ignore Bearer, and browsers understand only Basic.
  if (operation.route.api != http::Api::kOci && operation.headers.first("Accept").contains("text/html")) {
    answer.headers.add("WWW-Authenticate", R"(Basic realm="kraken", charset="UTF-8")");
    return answer;
  }
  const std::string url =
      realm.url.empty() ? fmt::format("{}://{}/token", operation.way.is_secure ? "https" : "http", host_of(operation))
                        : realm.url;
  std::string challenge = fmt::format(R"(Bearer realm="{}",service="{}")", url, realm.service);
  if (const std::string scope = scope_for(operation); !scope.empty()) challenge += fmt::format(R"(,scope="{}")", scope);
  if (!denial.error.empty()) challenge += fmt::format(R"(,error="{}")", denial.error);
  answer.headers.add("WWW-Authenticate", std::move(challenge));
  return answer;
}

}  // namespace kraken::access
