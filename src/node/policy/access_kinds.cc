// Users, groups, rules and tokens.

#include <algorithm>
#include <array>

#include "config/values.h"
#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/node/policy/kind.h"
#include "src/node/policy/rights_rows.h"
#include "src/registry/auth/htpasswd.h"
#include "src/registry/auth/rules.h"

namespace kraken::policy {
namespace {

using access::Robot;
using config::AccessRule, config::GroupMember, config::User;

constexpr std::size_t kAccessEntriesMax = 100'000;

/// In one order, so that a document which lists them in another changes nothing.
Names in_usual_order(const Names& may) {
  constexpr std::array kOrder{"list", "pull", "push", "overwrite", "delete", "preheat", "admin"};
  Names ordered;
  std::ranges::copy_if(kOrder, std::back_inserter(ordered),
                       [&may](const char* one) { return std::ranges::contains(may, one); });
  return ordered;
}

class UserKind final : public Kind {
 public:
  UserKind() : Kind({"user", metadata::kUsers.prefix, kAccessEntriesMax, false, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    return {policy.users.begin(), policy.users.end()};
  }
  void join(const Value& value, config::Policy& policy) const override {
    policy.users.push_back(std::get<User>(value));
  }
  std::string key(const Value& value) const override { return std::get<User>(value).name; }
  std::string text(const Value& value) const override { return std::get<User>(value).password_hash; }
  Result<Value> read(std::string_view key, const std::string& text) const override {
    KR_CHECK(access::Htpasswd().add(key, text));
    return User{std::string(key), text};
  }
  std::string show(const Value&) const override { return {}; }
  Names secret_marks(Value value) const override { return {text(value)}; }

  Result<> complete(Value& value, const Entry* stored, const Author&) const override {
    std::string& hash = std::get<User>(value).password_hash;
    if (hash != config::kHiddenSecret) return {};
    if (stored == nullptr) return secret_needed();
    hash = stored->text;
    return {};
  }
};

class MemberKind final : public Kind {
 public:
  MemberKind() : Kind({"member", metadata::kGroupMembers.prefix, kAccessEntriesMax, true, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    return {policy.groups.begin(), policy.groups.end()};
  }
  void join(const Value& value, config::Policy& policy) const override { policy.groups.push_back(of(value)); }
  bool merge(Value&, const Value&) const override { return true; }
  std::string key(const Value& value) const override { return of(value).group + " " + of(value).who; }
  std::string text(const Value&) const override { return {}; }
  Result<Value> read(std::string_view key, const std::string&) const override {
    auto [group, who] = words_of(key);
    KR_CHECK(member_row(group, who));
    return GroupMember{std::move(group), std::move(who)};
  }
  std::string name(const Value& value) const override { return of(value).who + " of group:" + of(value).group; }
  std::string show(const Value&) const override { return {}; }
  Names scope(const Value& value) const override { return {of(value).group + "/**"}; }

  /// A team's group is named like its prefix, so that no team can fill a group that is meant for another. It has
  /// permissions only there, so that a membership gives nothing that the author could not grant.
  Result<> check_author(const Value& value, const Author& author) const override {
    const std::string& group = of(value).group;
    if (author.administers_all()) return {};
    if (!author.administers(group + "/**"))
      return fail(Code::kDenied,
                  "group:{0} belongs to the administrators of {0}/**; name your groups like your prefix, as PREFIX or "
                  "PREFIX/NAME",
                  group);
    if (std::ranges::all_of(author.patterns_granted_to("group:" + group), author.administers)) return {};
    return fail(Code::kDenied,
                "group:{} has permissions outside your repositories, so only the cluster's administrator can change it",
                group);
  }
  Result<> check(const Value& value, const Author& author) const override {
    KR_CHECK(member_row(of(value).group, of(value).who));
    return author.check_subject(of(value).who);
  }

 private:
  static const GroupMember& of(const Value& value) { return std::get<GroupMember>(value); }
};

class RuleKind final : public Kind {
 public:
  RuleKind() : Kind({"rule", metadata::kRules.prefix, kAccessEntriesMax, true, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    std::vector<Value> values;
    for (const AccessRule& rule : policy.rules)
      for (const std::string& pattern : rule.repositories)
        for (const std::string& to : rule.to) values.emplace_back(AccessRule{{pattern}, {to}, rule.may});
    return values;
  }
  void join(const Value& value, config::Policy& policy) const override { policy.rules.push_back(of(value)); }
  bool merge(Value& earlier, const Value& value) const override {
    std::ranges::copy(of(value).may, std::back_inserter(std::get<AccessRule>(earlier).may));
    return true;
  }
  std::string key(const Value& value) const override {
    return access::escape_name(of(value).to.front()) + " " + of(value).repositories.front();
  }
  std::string text(const Value& value) const override { return text_of(of(value).may); }
  Result<Value> read(std::string_view key, const std::string& text) const override {
    auto [to, repositories] = words_of(key);
    AccessRule rule{.repositories = {std::move(repositories)}, .to = {std::move(to)}, .may = may_of(text)};
    KR_CHECK(config::check(rule));
    return rule;
  }
  std::string name(const Value& value) const override {
    return of(value).to.front() + " on " + of(value).repositories.front();
  }
  std::string show(const Value& value) const override {
    return fmt::format("{}", fmt::join(in_usual_order(of(value).may), ", "));
  }
  Names scope(const Value& value) const override { return of(value).repositories; }

  Result<> check(const Value& value, const Author& author) const override {
    const AccessRule& rule = of(value);
    KR_CHECK(author.check_subject(rule.to.front()));
    if (!std::ranges::contains(rule.may, "admin")) return {};
    if (rule.to.front().starts_with(access::kRobotPrefix))
      return fail(Code::kInvalidArgument, "a robot cannot have admin, with which it could renew its token");
    if (access::is_delegable(rule.repositories.front())) return {};
    return fail(Code::kInvalidArgument, "grant admin on 'PREFIX/**' or on '**'");
  }
  Result<> complete(Value& value, const Entry*, const Author&) const override {
    std::get<AccessRule>(value).may = in_usual_order(of(value).may);
    return {};
  }

 private:
  static const AccessRule& of(const Value& value) { return std::get<AccessRule>(value); }
};

class TokenKind final : public Kind {
 public:
  TokenKind() : Kind({"token", metadata::kRobots.prefix, kAccessEntriesMax, true, true}) {}

  std::vector<Value> split(const config::Policy& policy) const override {
    std::vector<Value> values;
    for (const config::Token& token : policy.tokens) {
      Robot robot{.name = token.name, .may = in_usual_order(token.may), .on = token.on};
      robot.ttl_s = static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(token.ttl).count());
      robot.has_given_secret = !token.secret.empty();
      if (robot.has_given_secret && token.secret != config::kHiddenSecret)
        robot.secrets.push_back({Digest::of(token.secret).hex()});
      values.emplace_back(std::move(robot));
    }
    return values;
  }
  void join(const Value& value, config::Policy& policy) const override {
    const Robot& robot = of(value);
    policy.tokens.push_back({robot.name, robot.may, robot.on, lifetime_of(robot),
                             std::string(robot.has_given_secret ? config::kHiddenSecret : "")});
  }
  std::string key(const Value& value) const override { return of(value).name; }
  std::string text(const Value& value) const override { return message_text(of(value)); }
  Result<Value> read(std::string_view, const std::string& text) const override {
    KR_TRY(Robot robot, parse_message<Robot>(text));
    return robot;
  }
  std::string show(const Value& value) const override {
    const Robot& robot = of(value);
    return fmt::format("{} on {} for {}{}", fmt::join(in_usual_order(robot.may), ", "), fmt::join(robot.on, ", "),
                       config::format_period(lifetime_of(robot)),
                       robot.has_given_secret ? ", with a given secret" : "");
  }
  Names secret_marks(Value value) const override {
    return of(value).secrets.empty() ? Names() : Names{of(value).secrets.front().hash};
  }
  Names scope(const Value& value) const override { return of(value).on; }

  Result<> check(const Value& value, const Author&) const override {
    const Robot& robot = of(value);
    if (!TagName::parse(robot.name))
      return fail(Code::kInvalidArgument, "invalid token name: use 1 to 128 letters, digits, '_', '-' or '.'");
    if (!std::ranges::contains(robot.may, "admin")) return {};
    return fail(Code::kInvalidArgument, "a token cannot have admin, with which it could renew itself");
  }

  /// The lifetime starts with the secret, so applying a document again does not extend it.
  Result<> complete(Value& value, const Entry* stored, const Author& author) const override {
    auto& robot = std::get<Robot>(value);
    const bool is_hidden = robot.has_given_secret && robot.secrets.empty();
    if (is_hidden && (stored == nullptr || !of(stored->value).has_given_secret)) return secret_needed();
    robot.creator = author.subject;
    robot.expires = author.now + lifetime_of(robot);
    if (stored == nullptr) {
      KR_CHECK(check_name_is_unused(robot.name, author));
    } else {
      const Robot& old = of(stored->value);
      robot.creator = old.creator;
      robot.last_used = old.last_used;
      if (robot.secrets.empty() || secret_marks(robot) == secret_marks(old)) {
        robot.secrets = old.secrets;
        robot.expires = old.expires - lifetime_of(old) + lifetime_of(robot);
      }
    }
    for (access::RobotSecret& secret : robot.secrets)
      secret.until = &secret == &robot.secrets.front() ? robot.expires : std::min(secret.until, robot.expires);
    return {};
  }

 private:
  static const Robot& of(const Value& value) { return std::get<Robot>(value); }
  static std::chrono::seconds lifetime_of(const Robot& robot) { return std::chrono::seconds(robot.ttl_s); }

  static Result<> check_name_is_unused(const std::string& name, const Author& author) {
    if (std::ranges::all_of(author.patterns_granted_to(std::string(access::kRobotPrefix) + name), author.administers))
      return {};
    return fail(Code::kAlreadyExists,
                "robot:{} already has permissions on repositories that you do not administer; choose another name, or "
                "have them revoked and granted again once the token exists",
                name);
  }
};

}  // namespace

const Kind& kind_for(std::type_identity<User> /*type*/) {
  static const UserKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<GroupMember> /*type*/) {
  static const MemberKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<AccessRule> /*type*/) {
  static const RuleKind kKind;
  return kKind;
}

const Kind& kind_for(std::type_identity<Robot> /*type*/) {
  static const TokenKind kKind;
  return kKind;
}

}  // namespace kraken::policy
