#include "src/node/access/authenticator.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "config/policy.h"
#include "src/core/base64.h"
#include "src/core/digest.h"
#include "src/core/json_text.h"
#include "src/net/identity.h"

namespace kraken::access {
namespace {

using std::chrono::seconds;

constexpr seconds kUploadGrace = std::chrono::hours(1);  // an upload may outlast its token by this much
constexpr unsigned kRelayedFailuresPerMinute = 300;
constexpr std::string_view kUserPrefix = "user:";

Caller rejected(std::string_view proof, std::string why) {
  return {.subject = {}, .proof = proof, .failure = std::move(why)};
}

}  // namespace

Authenticator::Authenticator(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool)
    : certificates_(std::move(certificates)),
      tokens_(certificates_),
      issuers_(pool, certificates_->files().authorities),
      relayed_guesses_(kRelayedFailuresPerMinute) {}

Caller Authenticator::noted(Caller caller) const {
  if (std::string name = caller.name(); !has_seen(name)) seen_.add(std::move(name), true, WallTime::max(), WallTime());
  return caller;
}

Caller Authenticator::by_certificate(const http::Way& way) const {
  const auto identity = way.is_certified ? net::Identity::parse(way.identity) : std::nullopt;
  if (!identity || identity->cluster != tokens_.service()) return {};
  const auto& [cluster, role, label] = *identity;
  if (role != "client" && role != "agent" && !(role == "node" && certificates_->trust().has_node(label))) return {};
  // The agent CA's key is online, and a space would add groups to the subject.
  return noted(
      {.subject = fmt::format("{}:{}", role == "client" ? "user" : role, escape_name(label)), .proof = "certificate"});
}

net::Task<Caller> Authenticator::by_password(std::string login, Source source) {
  const auto colon = std::min(login.find(':'), login.size());
  const std::string user = login.substr(0, colon);
  const std::string password = login.substr(std::min(colon + 1, login.size()));
  if (auto robot = by_robot_secret(password)) co_return *std::move(robot);
  if (issuers_.is_theirs(password)) co_return co_await by_issuer(password, seconds::zero());
  if (password.starts_with("eyJ") && unverified_claims(password).contains("login"))
    co_return by_token(tokens_.read(password, system_clock().wall()));

  const auto now = [] { return system_clock().monotonic(); };
  const bool is_relayed = !source.agent.empty();
  const std::string address = is_relayed ? source.agent + " " + source.address : source.address;
  const std::string attempt = is_relayed ? source.address + " " + user : "";
  Caller caller{.subject = std::string(kUserPrefix) + user, .proof = "password"};
  // The cache answers only addresses that are not throttled. Otherwise it would confirm guesses at full speed.
  if (!is_relayed && guesses_.is_clear(address, user, now()) && passwords_.remembers(user, password)) co_return caller;

  KR_CO_TRY(const Guesses::Turn turn, co_await guesses_.take_turn(is_relayed ? source.agent : address));
  const seconds agent_wait = is_relayed ? relayed_guesses_.wait(source.agent, attempt, now()) : seconds::zero();
  if (const seconds wait = std::max(guesses_.wait(address, user, now()), agent_wait); wait > seconds::zero()) {
    caller = rejected("password", fmt::format("too many failed login attempts; try again in {} s", wait.count()));
    caller.wait = wait;
    co_return caller;
  }
  const bool was_cached = passwords_.remembers(user, password);
  KR_CO_TRY(const bool is_right, co_await passwords_.check(user, password));
  if (is_right) {
    if (!was_cached) guesses_.was_right(address, user);  // a busy user must not keep resetting a neighbor's count
    co_return caller;
  }
  guesses_.was_wrong(address, user, now());
  if (is_relayed) relayed_guesses_.was_wrong(source.agent, attempt, now());
  caller = rejected("password", "invalid username or password");
  caller.tried = passwords_.mark_of(user).empty() ? user.substr(0, 3) + "..." : user;  // it may be a mistyped password
  co_return caller;
}

std::optional<Caller> Authenticator::by_robot_secret(std::string_view secret) {
  if (secret.size() < config::kTokenSecretMin || secret.size() > config::kTokenSecretMax) return std::nullopt;
  std::string hash = Digest::of(secret).hex();
  auto use = robots_.use(hash, system_clock().wall());
  if (use)
    return Caller{.subject = use->subject, .proof = "password", .robot_secret = std::move(hash), .until = use->until};
  // Anything but a generated secret may be a user's password.
  const bool is_generated =
      secret.starts_with(Robots::kSecretPrefix) && secret.size() == Robots::kSecretPrefix.size() + hash.size();
  if (!is_generated && use.error().code == Code::kNotFound) return std::nullopt;
  return rejected("password", use.error().detail);
}

bool Authenticator::is_own(const std::string& authorization) const {
  http::RequestHead head;
  head.headers.set("Authorization", authorization);
  const std::string login = from_base64(credentials(head, "Basic")).value_or("");
  const std::string secret =
      login.empty() ? std::string(credentials(head, "Bearer")) : login.substr(login.find(':') + 1);
  return robots_.has_secret(Digest::of(secret).hex()) || tokens_.is_own(secret);
}

net::Task<Caller> Authenticator::by_issuer(std::string text, seconds grace) {
  auto token = co_await issuers_.read(std::move(text), system_clock().wall(), grace);
  if (!token && token.error().code != Code::kDenied) co_return std::unexpected(std::move(token).error());
  if (!token) co_return rejected("token", std::move(token).error().detail);
  co_return noted({.subject = token->subject, .proof = "token", .token = *std::move(token)});
}

/// A node's token is only as good as the credentials that were exchanged for it.
Caller Authenticator::by_token(Result<Token> token) {
  if (!token) return rejected("token", std::move(token).error().detail);
  if (token->subject.starts_with(kRobotPrefix))
    if (const auto robot = robots_.use(token->mark, system_clock().wall()); !robot)
      return rejected("token", robot.error().detail);
  if (token->subject.starts_with(kUserPrefix)) {
    if (token->mark != passwords_.mark_of(token->subject.substr(kUserPrefix.size())))
      return rejected("token", "the password has changed since the token was issued; log in again");
    if (token->mark.empty() && !issuers_.vouches_for(*token))
      return rejected("token", "the token's issuer was removed or reconfigured; log in again");
  }
  const bool is_of_issuer = !token->issuer.empty();
  Caller caller{.subject = token->subject, .proof = "token", .token = *std::move(token)};
  return is_of_issuer ? noted(std::move(caller)) : std::move(caller);
}

net::Task<Caller> Authenticator::identify(const http::Operation& head, Source source) {
  if (const std::string_view text = credentials(head, "Bearer"); !text.empty()) {
    if (auto robot = by_robot_secret(text)) co_return *std::move(robot);
    const WallTime now = system_clock().wall();
    const seconds grace = head.route.need.goes_on ? kUploadGrace : seconds::zero();
    // The caches come first, because decoding a token costs a third of a request.
    if (auto known = tokens_.known(text, now, grace)) co_return by_token(*std::move(known));
    const std::string token(text);
    if (issuers_.known(token, now) || issuers_.is_theirs(token)) co_return co_await by_issuer(token, grace);
    co_return by_token(tokens_.read(token, now, grace));
  }
  const std::string_view basic = credentials(head, "Basic");
  if (basic.empty()) co_return by_certificate(head.way);
  co_return co_await by_password(from_base64(basic).value_or(""), std::move(source));
}

}  // namespace kraken::access
