#include "src/node/access/gate.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/core/agent_policy.h"
#include "src/core/base64.h"
#include "src/core/names.h"
#include "src/registry/oci/answers.h"

namespace kraken::access {
namespace {

using http::Need;
using http::Operation;
using http::Verb;

/// With kSubjectHeader: the scopes of the caller's token, if it is limited. Tokens themselves are not forwarded.
constexpr const char* kScopeHeader = "Kraken-Scope";
constexpr std::string_view kNode = "node";  // in kSubjectHeader: a node acting for itself
constexpr Duration kRefreshEvery = std::chrono::seconds(10);

std::unexpected<Error> not_loaded() {
  return fail(Code::kUnavailable,
              "this node has not loaded its users and permissions yet; see /readyz on its admin port");
}

http::Subject subject_of(std::string name) {
  using enum http::Subject::Kind;
  for (const auto& [prefix, kind] :
       {std::pair("user:", kUser), {"robot:", kRobot}, {"agent:", kAgent}, {"node:", kNode}})
    if (name.starts_with(prefix)) return {kind, std::move(name)};
  return {kAnonymous, std::move(name)};
}

void write_caller(Operation& operation, const Caller& caller) {
  operation.headers.set(kSubjectHeader, caller.subject);
  operation.headers.remove(kScopeHeader);
  if (!caller.is_limited() || operation.is_read()) return;
  std::string scopes;
  for (const Scope& scope : caller.token->scopes)
    scopes += fmt::format("repository:{}:{} ", escape_name(scope.repository), fmt::join(scope.actions, ","));
  operation.headers.set(kScopeHeader, std::move(scopes));
}

Caller read_caller(const Operation& operation) {
  Caller caller{.subject = std::string(operation.headers.first(kSubjectHeader))};
  if (const auto scopes = operation.headers.get(kScopeHeader))
    caller.token.emplace().scopes = parse_scopes({*scopes}).value_or(std::vector<Scope>());
  return caller;
}

/// Completes a token that is given for another one.
Gate::Login exchanged(const Token& proof, Token token) {
  const WallTime now = system_clock().wall();
  token.lists_catalog = proof.lists_catalog;
  token.issuer = proof.issuer;
  if (!proof.exchange_for) {
    token.began = proof.began;
    token.until = proof.is_login ? proof.until : std::min(token.until, proof.until);
    return {.token = std::move(token), .refusal = std::nullopt};
  }
  token.began = now;
  token.until = now + *proof.exchange_for;
  Gate::Login login{.token = token, .refusal = std::nullopt};
  token.scopes.clear();
  token.is_login = true;
  if (!proof.outlasts_login) login.credential = std::move(token);
  return login;
}

Result<Htpasswd> read_users(const config::Access& access) {
  if (access.htpasswd.empty()) return Htpasswd();
  auto users = Htpasswd::read(access.htpasswd);
  if (!users) return fail(Code::kInvalidArgument, "access.htpasswd: {}", users.error().detail);
  return users;
}

}  // namespace

Result<> check_files(const config::Access& access) {
  KR_CHECK(read_users(access));
  for (const config::Issuer& issuer : access.issuers)
    for (const std::string& path : {issuer.certificates, issuer.ca})
      if (const auto read = net::PemFile::read(path); !read)
        return std::unexpected(read.error().within("access.issuers"));
  return {};
}

bool checks_pull_secrets(const Operation& operation) {
  return operation.subject.kind == http::Subject::Kind::kAgent && operation.headers.has(kPassthroughHeader);
}

bool is_for_client(const Operation& operation) {
  return operation.headers.has(kSubjectHeader) && operation.headers.first(kSubjectHeader) != kNode;
}

Gate::Gate(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool)
    : certificates_(std::move(certificates)),
      authenticator_(certificates_, pool),
      audit_(certificates_->identity(), pool) {}

Result<std::shared_ptr<Gate>> Gate::open(const config::Access& access,
                                         std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool) {
  if (certificates->identity().find("/node/") == std::string::npos)
    return fail(Code::kInvalidArgument,
                "access control requires a node certificate to authenticate nodes and sign tokens; create one with "
                "`kraken cert issue node`, and set tls.dir");
  std::shared_ptr<Gate> gate(new Gate(std::move(certificates), pool));
  KR_CHECK(gate->take(access));
  return gate;
}

Result<> Gate::take(const config::Access& access) {
  KR_TRY(Htpasswd users, read_users(access));
  const std::scoped_lock changing(changing_);
  KR_TRY(Policy next, make_policy(access));
  KR_CHECK(authenticator_.issuers().take(access.issuers));
  log::info("access.rules", "rules={} users={}", access.rules.size(), users.size());
  if (!access.rules.empty()) first_rules_.emplace();
  file_ = std::move(users);
  file_error_.clear();
  publish(std::move(next));
  audit_.probe(access.audit.file);
  return {};
}

void Gate::share(Directory directory) {
  const std::scoped_lock changing(changing_);
  log::info("access.shared", "rules={} users={}", directory.rules().size(), directory.users().size());
  directory_ = std::move(directory);
  certificates_->trust().set_revocations(directory_.revocations());
  auto next = make_policy(policy()->config);
  if (!next)
    return log::error("access.not_taken", "what=\"keeping the previous permissions\" error=\"{}\"",
                      next.error().detail);
  publish(*std::move(next));
}

void Gate::set_first_rules(std::vector<config::AccessRule> rules) {
  const std::scoped_lock changing(changing_);
  if (!first_rules_) first_rules_ = std::move(rules);
}

std::vector<config::AccessRule> Gate::first_rules() const {
  const std::scoped_lock changing(changing_);
  return first_rules_.value_or(std::vector<config::AccessRule>());
}

net::Task<> Gate::store_first_rules(metadata::Settings settings) const {
  std::optional<std::vector<config::AccessRule>> rules;
  {
    const std::scoped_lock changing(changing_);
    rules = first_rules_;
  }
  if (!rules) co_return not_loaded();
  co_return co_await access::store_first_rules(settings, *std::move(rules));
}

Result<Gate::Policy> Gate::make_policy(const config::Access& access) const {
  std::vector<config::AccessRule> all;
  if (access.rules.empty() && first_rules_ && !directory_.has_only_rules()) all = *first_rules_;
  all.insert(all.end(), directory_.rules().begin(), directory_.rules().end());
  KR_TRY(Rules rules, Rules::make(std::move(all), directory_.groups(), access.issuers));
  rules.own_rules_of = std::bind_front(&Robots::rules_of, &authenticator_.robots());
  return Policy{.config = access, .rules = std::move(rules), .shared_state = directory_.state()};
}

void Gate::publish(Policy policy) {
  authenticator_.passwords().set(directory_.users(file_));
  auto next = std::make_shared<const Policy>(std::move(policy));
  const std::scoped_lock lock(mutex_);
  policy_.swap(next);
}

std::shared_ptr<const Gate::Policy> Gate::policy() const {
  const std::scoped_lock lock(mutex_);
  return policy_;
}

void Gate::refresh() {
  const auto current = policy();
  audit_.probe(current->config.audit.file);
  if (current->config.htpasswd.empty()) return;
  auto users = read_users(current->config);
  const std::scoped_lock changing(changing_);
  if (policy()->config.htpasswd != current->config.htpasswd) return;
  const std::string before = std::exchange(file_error_, users ? "" : users.error().detail);
  if (users) {
    file_ = *std::move(users);
    authenticator_.passwords().set(directory_.users(file_));
  } else if (file_error_ != before) {
    log::error("access.not_read", "what=\"keeping the previous users\" error=\"{}\"", file_error_);
  }
}

net::Worker Gate::watch(net::FilePool& pool) {
  return {.name = "access", .step = [this, &pool] { return refresh_all(pool); }, .every = kRefreshEvery};
}

net::Task<void> Gate::refresh_all(net::FilePool& pool) {
  const auto read_files = net::blocking_step(pool, [this] { refresh(); });
  const auto read = co_await read_files();
  KR_CO_CHECK(co_await authenticator_.issuers().renew());
  co_return read;
}

bool Gate::is_in_users_file(const std::string& user) const {
  const std::scoped_lock changing(changing_);
  return !file_.hash_of(user).empty();
}

std::vector<std::string> Gate::users_of_file() const {
  const std::scoped_lock changing(changing_);
  return file_.names();
}

bool Gate::is_disabled(const std::string& subject) const {
  const std::scoped_lock lock(mutex_);
  return disabled_.contains(subject);
}

Explanation Gate::explain(const std::string& subject, Verb verb, const std::string& repository) const {
  const auto own = authenticator_.robots().rules_of(subject);
  const auto current = policy();
  Caller caller{.subject = subject};
  vet(caller, current->rules);
  if (!caller.failure.empty()) return {.is_allowed = false, .lines = {"no: " + caller.failure}};
  return access::explain(own && current->rules.find(subject, verb, repository) == nullptr ? *own : current->rules,
                         subject, verb, repository);
}

RaisedProblems Gate::find_problems() const {
  RaisedProblems found;
  if (const std::scoped_lock changing(changing_); !file_error_.empty())
    found.push_back(
        {ProblemCode::kUsersFile, file_error_ + "; the previous users stay in effect until the file is fixed"});
  if (const std::string error = audit_.problem(); !error.empty())
    found.push_back({ProblemCode::kAuditLog,
                     fmt::format("the audit log cannot be written, so {}: {}",
                                 policy()->config.audit.required ? "writes are rejected" : "records are lost", error)});
  return found;
}

Realm Gate::realm(const Policy& policy) {
  if (auto desk = authenticator_.issuers().desk(); policy.config.realm.empty() && !desk.realm.empty())
    return {std::move(desk.realm), std::move(desk.service)};
  return {policy.config.realm, tokens().service()};
}

bool Gate::administers_any(const Operation& operation) const {
  return policy()->rules.allow_somewhere(read_caller(operation).subject, Verb::kAdmin);
}

bool Gate::has_issuer(std::string_view subject) const {
  return std::ranges::any_of(issuers(),
                             [&](const config::Issuer& one) { return subject.starts_with(subject_prefix(one)); });
}

bool Gate::has_issuer_groups(std::string_view subject) const {
  return std::ranges::any_of(issuers(), [&](const config::Issuer& one) {
    return !one.groups.empty() && subject.starts_with(subject_prefix(one));
  });
}

bool Gate::knows(const std::string& subject) {
  if (subject.starts_with(kRobotPrefix)) return robots().rules_of(subject) != nullptr;
  return !authenticator_.passwords().mark_of(subject.substr(subject.find(':') + 1)).empty() || has_issuer(subject);
}

void Gate::set_disabled(const std::string& subject, bool is_disabled) {
  const std::scoped_lock lock(mutex_);
  disabled_.erase(subject);
  if (is_disabled) disabled_.insert(subject);
}

void Gate::end_logins(const std::string& subject, std::optional<WallTime> until) {
  const std::scoped_lock lock(mutex_);
  logins_ended_.erase(subject);
  if (until) logins_ended_[subject] = *until;
}

void Gate::vet(Caller& caller, const Rules& rules) const {
  constexpr std::size_t kSubjectBytesMax = 6000;  // it must fit in a token and a header
  const Subject subject = rules.narrowed(Subject::parse(caller.subject));
  caller.subject = subject.str();
  if (caller.subject.size() > kSubjectBytesMax)
    caller.failure = fmt::format("the names of the {} groups that give {} permissions exceed {} bytes",
                                 subject.groups.size(), subject.name, kSubjectBytesMax);
  const std::scoped_lock lock(mutex_);
  if (caller.token && caller.token->began)
    if (const auto end = logins_ended_.find(subject.name);
        end != logins_ended_.end() && *caller.token->began <= end->second)
      caller.failure = "the login was ended by `kraken user disable`; log in again";
  if (disabled_.contains(subject.name)) caller.failure = subject.name + " is disabled";
}

void Gate::restrict_to(Operation& operation, std::shared_ptr<const Rules> rules, Caller caller) const {
  operation.subject = subject_of(caller.name());
  // For the repository in the path, the pull secret rule decides whether it is public.
  const std::string own = operation.route.need == Need::right(Verb::kPull) ? operation.repository : "";
  // A scraper has a certificate and belongs to no team. It gets the metrics of all.
  if (operation.route.need == Need::a_monitor() && caller.proof == "certificate" &&
      rules->patterns_granted_to(caller.subject).empty()) {
    operation.permits = [](Verb verb, std::string_view) { return verb == Verb::kList; };
    return;
  }
  operation.has_push_token = caller.is_limited() && !own.empty() && caller.token->covers(Verb::kPush, own);
  operation.could_push = operation.route.action == http::Action::kReadManifest &&
                         rules->allow(caller.subject, Verb::kPush, own) && !needs_pull_secret(own);
  // skopeo reads a manifest to learn the digest that it will delete.
  operation.prepares_delete = caller.is_limited() && operation.route.action == http::Action::kReadManifest &&
                              caller.token->covers(Verb::kDelete, own) &&
                              rules->allow(caller.subject, Verb::kDelete, own);

  operation.permits = [this, own, is_monitor = operation.route.need == Need::a_monitor(),
                       checks_secrets = checks_pull_secrets(operation), rules = std::move(rules),
                       caller = std::move(caller)](Verb verb, std::string_view repository) {
    const auto& token = caller.token;
    if (token && !(verb == Verb::kList && token->lists_catalog) && !token->covers(verb, repository)) return false;
    if (verb == Verb::kAdmin) return rules->administers(caller.subject, repository);
    const bool is_exempt = verb == Verb::kDelete || is_monitor ||
                           (verb == Verb::kPull && (checks_secrets || (!own.empty() && repository == own)));
    return rules->allow(caller.subject, verb, repository) && (is_exempt || !needs_pull_secret(repository));
  };
}

http::Rule Gate::rule() {
  const auto is_private = [this](const Operation& operation) {
    const Need& need = operation.route.need;
    if (need.who != Need::Who::kRight) return need != Need::nothing();
    return !policy()->rules.allow(kAnyone, need.verb, operation.repository) || needs_pull_secret(operation.repository);
  };
  const auto admit = [this, is_private](Operation& operation) {
    operation.is_private = is_private;
    return judge(operation, {operation.remote_address});
  };
  return {[](const Operation&) { return true; }, admit};
}

net::Task<http::Refusal> Gate::judge(Operation& operation, Source source) {
  auto current = policy();
  Caller caller = authenticator_.by_certificate(operation.way);
  const bool by_node = caller.subject.starts_with("node:");
  operation.is_from_node = by_node;
  if (by_node && operation.headers.has(kSubjectHeader)) {  // forwarded: the first node has authorized and audited it
    if (is_for_client(operation)) restrict_to(operation, {current, &current->rules}, read_caller(operation));
    co_return std::nullopt;
  }

  http::Refusal refusal;
  const bool is_public = operation.route.need == Need::nothing();
  if (!by_node && !is_public) {
    if (current->shared_state.empty()) co_return not_loaded();
    KR_CO_TRY(caller, co_await authenticator_.identify(operation, source));
    current = policy();  // hashing a password takes a while
    vet(caller, current->rules);
    if (const auto denial = decide(current->rules, caller, operation))
      refusal = response_to(*denial, operation, realm(*current));
  }
  const http::Action action = operation.route.action;
  const bool changes = !operation.is_read() && action >= http::Action::kEnroll;
  if (!current->config.audit.file.empty() &&
      (refusal || (changes && !(by_node && action == http::Action::kCoordinate)))) {
    operation.audit = audit_.entry(current->config.audit, operation, caller, source);
    if (!refusal && !is_public) KR_CO_CHECK(co_await operation.audit->begin());
  }
  if (by_node) {
    operation.headers.set(kSubjectHeader, std::string(kNode));
  } else {
    write_caller(operation, caller);
    restrict_to(operation, {current, &current->rules}, std::move(caller));
  }
  co_return refusal;
}

net::Task<std::vector<std::string>> Gate::listable(const Operation& operation, Source source) {
  if (!operation.permits) co_return std::vector<std::string>{"**"};
  KR_CO_TRY(const Caller caller, co_await authenticator_.identify(operation, std::move(source)));
  if (!caller.token || caller.token->lists_catalog) co_return policy()->rules.patterns(caller.subject, Verb::kList);
  std::vector<std::string> names;
  for (const Scope& scope : caller.token->scopes)
    if (Repository::parse(scope.repository) && operation.permits(Verb::kList, scope.repository))
      names.push_back(scope.repository);
  co_return names;
}

net::Task<Gate::Login> Gate::log_in(const Operation& operation, std::string login, std::vector<Scope> asked,
                                    std::string agent) {
  if (shared_state().empty()) co_return not_loaded();
  const Source source{operation.remote_address, std::move(agent)};
  Caller caller;
  const std::string_view basic = credentials(operation, "Basic");
  if (!basic.empty()) login = from_base64(basic).value_or("");
  if (!basic.empty() || !login.empty()) {
    KR_CO_TRY(caller, co_await authenticator_.by_password(std::move(login), source));
  }
  const auto current = policy();
  vet(caller, current->rules);
  if (const auto denial = decide(current->rules, caller, operation)) {
    http::Answer refusal = denial->status == 401 ? registry::refuse(401, "UNAUTHORIZED", denial->message)
                                                 : response_to(*denial, operation, {});
    if (refusal.status == 401) refusal.headers.add("WWW-Authenticate", "Basic realm=\"kraken\"");
    if (!current->config.audit.file.empty()) {
      const auto entry = audit_.entry(current->config.audit, operation, caller, source);
      KR_CO_CHECK(co_await entry->finish(refusal.status, refusal.headers));
    }
    co_return Login{.token = {}, .refusal = std::move(refusal)};
  }

  for (Scope& scope : asked)
    std::erase_if(scope.actions, [&](const std::string& action) {
      const Verb verb = *verb_of(action);
      return (caller.token && !caller.token->covers(verb, scope.repository)) ||
             !current->rules.allow(caller.subject, verb, scope.repository);
    });
  std::erase_if(asked, [](const Scope& scope) { return scope.actions.empty(); });
  Token token{
      .subject = caller.subject, .mark = {}, .scopes = std::move(asked), .until = system_clock().wall() + kTokenLasts};
  if (const auto colon = caller.subject.find(':'); colon != std::string::npos)
    token.mark = authenticator_.passwords().mark_of(caller.subject.substr(colon + 1));
  if (!caller.robot_secret.empty()) token.mark = caller.robot_secret;
  if (caller.until) token.until = std::min(token.until, *caller.until);
  if (!caller.token) co_return Login{.token = std::move(token), .refusal = std::nullopt};
  co_return exchanged(*caller.token, std::move(token));
}

}  // namespace kraken::access
