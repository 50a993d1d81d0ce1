#include "src/access/gate.h"

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>

#include "src/base/log.h"
#include "src/core/base64.h"
#include "src/net/identity.h"
#include "src/registry/answers.h"

namespace kraken::access {
namespace {

using http::Answer;
using http::Need;
using http::RequestHead;
using http::Verb;
using http::Way;

/// Who asks, for handlers and for the node that the request is forwarded to. From others than nodes it is never
/// believed.
constexpr const char* kSubjectHeader = "Kraken-Subject";
constexpr std::string_view kNode = "node";
constexpr Duration kLookEvery = std::chrono::seconds(10);
/// So long a push may go on with the token that it began with.
constexpr std::chrono::seconds kGrace = std::chrono::hours(1);

/// What stands behind "Basic " or "Bearer "; "" where Authorization is another.
std::string_view credentials(const RequestHead& head, std::string_view scheme) {
  std::string_view text = head.headers.first("Authorization");
  if (text.size() <= scheme.size() || text[scheme.size()] != ' ' ||
      !http::equal_ignoring_case(text.substr(0, scheme.size()), scheme))
    return {};
  text.remove_prefix(scheme.size());
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  return text;
}

/// "repo" of the path's "repo:tag".
std::string_view repository_in(const RequestHead& head, const Need& need) {
  const std::string_view text = head.params.at(need.capture);
  return text.substr(0, text.find(':'));
}

std::string scope_of(Verb verb, std::string_view repository) {
  const std::string_view action = action_for(verb);
  return fmt::format("repository:{}:{}{}", repository, action == "push" ? "pull," : "", action);
}

Answer refuse(const RequestHead& head, int status, std::string_view code, std::string message) {
  if (registry::is_registry_path(head.path)) return registry::refuse(status, code, std::move(message));
  return {
      .status = status, .headers = {{"Content-Type", "text/plain; charset=utf-8"}}, .body = std::move(message) + "\n"};
}

/// As the client has it: the address that he dialled. Nothing in it can end the quotes that it comes in.
std::string host_of(const RequestHead& head) {
  std::string host(head.headers.first("Host"));
  std::erase_if(host, [](unsigned char c) {
    return std::isalnum(c) == 0 && std::string_view(".-_:[]").find(static_cast<char>(c)) == std::string_view::npos;
  });
  return host;
}

}  // namespace

Gate::Gate(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool)
    : certificates_(std::move(certificates)),
      tokens_(certificates_),
      issuers_(pool, certificates_->files().authorities),
      audit_(pool) {}

Result<std::shared_ptr<Gate>> Gate::open(const config::Access& access,
                                         std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool) {
  if (certificates->identity().find("/node/") == std::string::npos)
    return fail(Code::kInvalidArgument,
                "access control requires a node certificate to authenticate nodes and sign tokens; create one with "
                "`kraken cert issue node`");
  std::shared_ptr<Gate> gate(new Gate(std::move(certificates), pool));
  KR_CHECK(gate->take(access));
  return gate;
}

Result<> Gate::take(const config::Access& access) {
  if (!access.is_on())
    return fail(Code::kInvalidArgument,
                "cannot disable access control on a running node; restart the node to apply the change");
  Htpasswd users;
  if (!access.htpasswd.empty()) {
    auto read = Htpasswd::read(access.htpasswd);
    if (!read) return std::unexpected(std::move(read).error().within("access.htpasswd"));
    users = *std::move(read);
  }
  const std::scoped_lock changing(changing_);
  KR_CHECK(put_together(access.rules));
  KR_CHECK(issuers_.take(access.issuers));
  log::info("access.rules", "rules={} users={}", access.rules.size(), users.size());
  file_ = std::move(users);
  passwords_.set(file_.with(directory_.users()));
  const std::scoped_lock lock(mutex_);
  access_ = access;
  return {};
}

Result<> Gate::put_together(const std::vector<config::AccessRule>& configured) {
  std::vector<config::AccessRule> all = configured;
  all.insert(all.end(), directory_.rules().begin(), directory_.rules().end());
  if (all.empty() && !directory_.has_only_rules()) all = rules_without_any();
  KR_TRY(Rules rules, Rules::make(std::move(all), directory_.groups()));
  const std::scoped_lock lock(mutex_);
  rules_ = std::make_shared<const Rules>(std::move(rules));
  return {};
}

void Gate::share(Directory directory) {
  const std::scoped_lock changing(changing_);
  if (directory.state() == directory_.state()) return;
  log::info("access.shared", "rules={} users={}", directory.rules().size(), directory.users().size());
  directory_ = std::move(directory);
  passwords_.set(file_.with(directory_.users()));
  const std::vector<config::AccessRule> configured = [this] {
    const std::scoped_lock lock(mutex_);
    return access_.rules;
  }();
  // Each was read already.
  if (const auto done = put_together(configured); !done)
    log::error("access.not_taken", "what=\"keeping the previous permissions\" error=\"{}\"", done.error().detail);
}

std::string Gate::shared_state() const {
  const std::scoped_lock changing(changing_);
  return directory_.state();
}

bool Gate::has_rules_of_its_own() const {
  const std::scoped_lock lock(mutex_);
  return !access_.rules.empty();
}

Explanation Gate::explain(const std::string& subject, Verb verb, const std::string& repository) const {
  return access::explain(*rules(), subject, verb, repository);
}

void Gate::refresh() {
  const std::string file = [this] {
    const std::scoped_lock lock(mutex_);
    return access_.htpasswd;
  }();
  if (file.empty()) return;
  auto users = Htpasswd::read(file);
  const std::string error = users ? "" : users.error().detail;
  const std::scoped_lock changing(changing_);
  if (users) {
    file_ = *std::move(users);
    passwords_.set(file_.with(directory_.users()));
  }
  const std::scoped_lock lock(mutex_);
  if (error != error_ && !error.empty())
    log::error("access.not_read", "what=\"keeping the previous users\" error=\"{}\"", error);
  error_ = error;
}

net::Task<void> Gate::watch(net::FilePool& pool) {
  const auto look = [this]() -> Result<> {
    refresh();
    return {};
  };
  for (;;) {
    KR_CO_CHECK(co_await net::sleep_for(kLookEvery));
    (void)co_await pool.run(look);  // a pool that is full has its turn in ten seconds
    KR_CO_CHECK(co_await issuers_.renew());
  }
}

std::shared_ptr<const Rules> Gate::rules() const {
  const std::scoped_lock lock(mutex_);
  return rules_;
}

// ---- who asks ----

bool Gate::is_node(const Way& way) const {
  if (!way.is_certified) return false;
  const auto own = net::Identity::parse(certificates_->identity());
  return own && own->has_mate(way.identity, own->role);
}

/// Another authority of tls.cas may sign for anybody: only those of this cluster are somebody here.
std::string Gate::subject_of(const Way& way) const {
  const auto who = net::Identity::parse(way.identity);
  if (!way.is_certified || !who || who->cluster != tokens_.service()) return std::string(kAnyone);
  if (who->role == "agent") return fmt::format("agent:{}", who->label);
  if (who->role == "client") return fmt::format("user:{}", who->label);
  return std::string(kAnyone);
}

net::Task<Gate::Caller> Gate::caller_of_login(std::string login, std::string address) {
  const auto colon = std::min(login.find(':'), login.size());
  const std::string user = login.substr(0, colon);
  const std::string password = login.substr(std::min(colon + 1, login.size()));
  // Whoever logs in with a token says who he is by that.
  if (issuers_.is_theirs(password)) co_return co_await caller_of_issuer(password, false);
  if (!passwords_.remembers(user, password)) {
    if (const auto wait = guesses_.wait(address, user, system_clock().monotonic()); wait > wait.zero())
      co_return Caller{.subject = {},
                       .wrong = fmt::format("too many failed login attempts; try again in {} s", wait.count()),
                       .wait = wait};
    KR_CO_TRY(const bool is_right, co_await passwords_.check(user, password));
    if (!is_right) {
      guesses_.was_wrong(address, user, system_clock().monotonic());
      // People type passwords there.
      const std::string tried = passwords_.mark_of(user).empty() ? user.substr(0, 3) + "..." : user;
      co_return Caller{.subject = {}, .wrong = "invalid username or password", .tried = tried};
    }
    guesses_.was_right(address, user);
  }
  co_return Caller{.subject = fmt::format("user:{}", user)};
}

net::Task<Gate::Caller> Gate::caller_of_issuer(std::string text, bool goes_on) {
  auto token =
      co_await issuers_.read(std::move(text), system_clock().wall(), goes_on ? kGrace : std::chrono::seconds::zero());
  if (!token && token.error().code != Code::kDenied) co_return std::unexpected(std::move(token).error());
  if (!token) co_return Caller{.subject = {}, .wrong = std::move(token).error().detail};
  co_return Caller{.subject = token->subject, .token = *std::move(token)};
}

Gate::Caller Gate::caller_of_token(Result<Token> token) const {
  if (!token) return {.subject = {}, .wrong = std::move(token).error().detail};
  constexpr std::string_view kUser = "user:";
  if (token->subject.starts_with(kUser) && token->mark != passwords_.mark_of(token->subject.substr(kUser.size())))
    return {.subject = {}, .wrong = "the password has changed since the token was issued; log in again"};
  return {.subject = token->subject, .token = *std::move(token)};
}

net::Task<Gate::Caller> Gate::identify(const RequestHead& head, const Way& way, bool goes_on) {
  if (const std::string_view text = credentials(head, "Bearer"); !text.empty()) {
    const WallTime now = system_clock().wall();
    const std::chrono::seconds grace = goes_on ? kGrace : std::chrono::seconds::zero();
    // Nearly every token was seen before, and to find out whose it is costs as much as a third of a request.
    if (auto known = tokens_.known(text, now, grace)) co_return caller_of_token(*std::move(known));
    const std::string token(text);
    if (issuers_.known(token, now) || issuers_.is_theirs(token)) co_return co_await caller_of_issuer(token, goes_on);
    co_return caller_of_token(tokens_.read(token, now, grace));
  }
  const auto basic = credentials(head, "Basic");
  if (basic.empty()) co_return Caller{.subject = subject_of(way)};
  auto caller = co_await caller_of_login(from_base64(basic).value_or(""), head.remote_address);
  co_return caller;
}

net::Task<Gate::Login> Gate::log_in(const RequestHead& head, std::string login, std::vector<Scope> asked) {
  Caller caller{.subject = std::string(kAnyone)};
  const std::string_view basic = credentials(head, "Basic");
  if (!basic.empty()) login = from_base64(basic).value_or("");
  if (!basic.empty() || !login.empty()) {
    KR_CO_TRY(caller, co_await caller_of_login(std::move(login), head.remote_address));
  }
  if (caller.wait > caller.wait.zero()) co_return Login{.token = {}, .refusal = ask_to_wait(head, caller)};
  if (!caller.wrong.empty()) {
    if (!audited().file.empty()) KR_CO_CHECK(co_await write_down(record_of(head, http::Need::nothing(), caller), 401));
    Answer refusal = registry::refuse(401, "UNAUTHORIZED", caller.wrong);
    refusal.headers.add("WWW-Authenticate", "Basic realm=\"kraken\"");
    co_return Login{.token = {}, .refusal = std::move(refusal)};
  }
  const auto rules = this->rules();
  for (Scope& scope : asked)
    std::erase_if(scope.actions, [&](const std::string& action) {
      const Verb verb = action == "delete" ? Verb::kDelete : action == "push" ? Verb::kPush : Verb::kPull;
      const bool is_left_out = caller.token && !caller.token->covers(verb, scope.repository);
      return is_left_out || !rules->allow(caller.subject, verb, scope.repository);
    });
  std::erase_if(asked, [](const Scope& scope) { return scope.actions.empty(); });
  const auto colon = caller.subject.find(':');
  WallTime until = system_clock().wall() + kTokenLasts;
  if (caller.token) until = std::min(until, caller.token->until);
  co_return Login{
      .token = {.subject = caller.subject,
                .mark = colon == std::string::npos ? "" : passwords_.mark_of(caller.subject.substr(colon + 1)),
                .scopes = std::move(asked),
                .until = until},
      .refusal = std::nullopt};
}

// ---- whether he may ----

Answer Gate::ask_to_wait(const RequestHead& head, const Caller& caller) {
  Answer answer = refuse(head, 429, "TOOMANYREQUESTS", caller.wrong);
  answer.headers.set("Retry-After", std::to_string(caller.wait.count()));
  return answer;
}

/// One challenge, and Bearer: clients that see Basic first never look at another.
Answer Gate::ask_for_login(const RequestHead& head, const Way& way, const std::string& scope, std::string_view error,
                           const std::string& message) const {
  std::string realm = [this] {
    const std::scoped_lock lock(mutex_);
    return access_.realm;
  }();
  std::string service = tokens_.service();
  if (const auto desk = issuers_.desk(); realm.empty() && !desk.realm.empty()) {
    realm = desk.realm;
    service = desk.service;
  }
  if (realm.empty()) realm = fmt::format("{}://{}/token", way.is_secure ? "https" : "http", host_of(head));
  std::string challenge = fmt::format("Bearer realm=\"{}\",service=\"{}\"", realm, service);
  if (!scope.empty()) challenge += fmt::format(",scope=\"{}\"", scope);
  if (!error.empty()) challenge += fmt::format(",error=\"{}\"", error);
  Answer answer = refuse(head, 401, "UNAUTHORIZED", message);
  answer.headers.add("WWW-Authenticate", std::move(challenge));
  return answer;
}

std::optional<Answer> Gate::decide(const RequestHead& head, const Way& way, const Need& need,
                                   const Caller& caller) const {
  const bool is_anyone = caller.subject == kAnyone;
  switch (need.who) {
    case Need::Who::kAnybody:
      return std::nullopt;
    case Need::Who::kNamed:
      if (!is_anyone) return std::nullopt;
      return ask_for_login(head, way, "", "", "authentication required");
    case Need::Who::kLogin:
      // Whoever fetched a token without a name has learned how to come with one.
      if (!is_anyone || caller.token) return std::nullopt;
      return ask_for_login(head, way, "", "", "authentication required; log in or request an anonymous token");
    case Need::Who::kRight: {
      const std::string_view repository = repository_in(head, need);
      const std::string scope = scope_of(need.verb, repository);
      if (!rules()->allow(caller.subject, need.verb, repository)) {
        if (is_anyone)
          return ask_for_login(head, way, scope, "", "authentication required: anonymous access is not allowed");
        return refuse(
            head, 403, "DENIED",
            fmt::format("{} does not have {} permission on {}", caller.subject, name_of(need.verb), repository));
      }
      if (caller.token && !caller.token->covers(need.verb, repository))
        return ask_for_login(head, way, scope, "insufficient_scope",
                             "insufficient token scope; request a token with scope " + scope);
      return std::nullopt;
    }
    case Need::Who::kNode:
    case Need::Who::kUndeclared:
      break;
  }
  if (is_anyone) return ask_for_login(head, way, "", "", "authentication required; log in as an administrator");
  if (rules()->allow_everywhere(caller.subject, Verb::kAdmin)) return std::nullopt;
  return refuse(head, 403, "DENIED", fmt::format("{} does not have admin permission", caller.subject));
}

net::Task<std::optional<Answer>> Gate::refusal(RequestHead& head, const Way& way, const Need& need, Caller& caller) {
  KR_CO_TRY(caller, co_await identify(head, way, need.goes_on));
  if (caller.wait > caller.wait.zero()) co_return ask_to_wait(head, caller);
  if (!caller.wrong.empty()) {
    const bool is_about_one = need.who == Need::Who::kRight;
    co_return ask_for_login(head, way, is_about_one ? scope_of(need.verb, repository_in(head, need)) : "",
                            "invalid_token", caller.wrong);
  }
  head.headers.set(kSubjectHeader, caller.subject);
  co_return decide(head, way, need, caller);
}

net::Task<http::Guard::Verdict> Gate::judge(RequestHead& head, const Way& way, Need need) {
  if (is_node(way)) {
    if (!head.headers.has(kSubjectHeader)) head.headers.set(kSubjectHeader, std::string(kNode));
    co_return Verdict{};
  }
  head.headers.set(kSubjectHeader, std::string(kAnyone));
  if (need.who == Need::Who::kAnybody) co_return Verdict{};
  Caller caller;
  Verdict verdict;
  KR_CO_TRY(verdict.refusal, co_await refusal(head, way, need, caller));
  const config::Access::Audit to = audited();
  const bool writes =
      head.method != http::Method::kGet && head.method != http::Method::kHead && need.who != Need::Who::kNamed;
  if (to.file.empty() || (!writes && !verdict.refusal)) co_return verdict;
  if (!verdict.refusal) KR_CO_CHECK(co_await audit_.check(to));
  verdict.record = record_of(head, need, caller);
  co_return verdict;
}

// ---- what is written down ----

config::Access::Audit Gate::audited() const {
  const std::scoped_lock lock(mutex_);
  return access_.audit;
}

/// A JSON object up to the answer, which comes last.
std::string Gate::record_of(const RequestHead& head, const Need& need, const Caller& caller) const {
  const bool is_login = !credentials(head, "Basic").empty() || !caller.tried.empty();
  nlohmann::ordered_json line{
      {"time", std::chrono::duration_cast<std::chrono::milliseconds>(system_clock().wall().time_since_epoch()).count()},
      {"node", certificates_->identity()},
      {"request", head.trace_id},
      {"who", caller.subject},
      {"by", caller.token                ? "token"
             : is_login                  ? "password"
             : caller.subject == kAnyone ? "nothing"
                                         : "certificate"},
      {"from", head.remote_address},
      {"method", head.method_name},
      {"path", head.path}};
  if (!caller.tried.empty()) line["tried"] = caller.tried;
  if (need.who == Need::Who::kRight) {
    line["verb"] = name_of(need.verb);
    line["repository"] = repository_in(head, need);
  }
  std::string text = line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  text.pop_back();
  return text + ",\"answer\":";
}

net::Task<void> Gate::write_down(std::string record, int status) {
  return audit_.write(audited(), fmt::format("{}{}}}\n", record, status));
}

bool Gate::may(const RequestHead& head, Verb verb, std::string_view repository) const {
  const std::string_view subject = head.headers.first(kSubjectHeader);
  if (subject == kNode) return true;
  if (!rules()->allow(subject, verb, repository)) return false;
  const std::string_view text = credentials(head, "Bearer");
  // Tokens for the catalogue name no repository.
  if (text.empty() || verb == Verb::kList) return true;
  const std::string shown(text);
  if (const auto known = issuers_.known(shown, system_clock().wall())) return known->covers(verb, repository);
  const auto token = tokens_.read(shown, system_clock().wall(), kGrace);
  return token && token->covers(verb, repository);
}

}  // namespace kraken::access
