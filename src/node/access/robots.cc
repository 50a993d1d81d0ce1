#include "src/node/access/robots.h"

#include "src/base/hex.h"
#include "src/base/human.h"
#include "src/base/rng.h"
#include "src/base/time_text.h"
#include "src/core/digest.h"

namespace kraken::access {

std::string rotate_secret(Robot& robot, WallTime now, Duration overlap) {
  std::string random(32, '\0');
  random_bytes(std::as_writable_bytes(std::span(random)));
  std::string secret = std::string(Robots::kSecretPrefix) + to_hex(random);
  auto& secrets = robot.secrets;
  secrets.resize(std::min<std::size_t>(secrets.size(), 1));
  for (RobotSecret& old : secrets) old.until = std::min<WallTime>(old.until, now + overlap);
  robot.expires = now + std::chrono::seconds(robot.ttl_s);
  secrets.insert(secrets.begin(), {Digest::of(secret).hex(), robot.expires});
  return secret;
}

std::string how_to_renew(const Robot& robot) {
  if (robot.has_given_secret) return "apply its document with a new secret";
  return "renew it with `kraken token rotate " + robot.name + "`";
}

void Robots::set(const std::string& name, std::optional<Robot> robot) {
  const std::scoped_lock lock(mutex_);
  if (const auto old = by_name_.extract(name))
    for (const RobotSecret& secret : old.mapped().robot.secrets)
      // A document may have given the secret to another token.
      if (const auto found = names_by_hash_.find(secret.hash); found != names_by_hash_.end() && found->second == name)
        names_by_hash_.erase(found);
  if (!robot) return;
  for (const RobotSecret& secret : robot->secrets) names_by_hash_[secret.hash] = name;
  const config::AccessRule rule{robot->on, {std::string(kRobotPrefix) + robot->name}, robot->may};
  auto rules = std::make_shared<const Rules>(Rules::make({rule}).value_or(Rules()));
  by_name_.emplace(name, Entry{*std::move(robot), std::move(rules)});
}

Result<Robots::Use> Robots::use(const std::string& hash, WallTime now) {
  const std::scoped_lock lock(mutex_);
  const auto found = names_by_hash_.find(hash);
  if (found == names_by_hash_.end()) return fail(Code::kNotFound, "the robot token was removed or replaced");
  const Robot& robot = by_name_.at(found->second).robot;
  const auto secret = std::ranges::find(robot.secrets, hash, &RobotSecret::hash);
  if (secret->until <= now)
    return fail(Code::kDenied, "this secret of token {} expired at {}; {}", robot.name, to_rfc3339(secret->until),
                secret == robot.secrets.begin() ? how_to_renew(robot) : "use the one that replaced it");
  if (std::string day = format_time(now, TimeForm::kDate); day > robot.last_used) uses_[robot.name] = std::move(day);
  return Use{std::string(kRobotPrefix) + robot.name, secret->until};
}

bool Robots::has_secret(const std::string& hash) const {
  const std::scoped_lock lock(mutex_);
  return names_by_hash_.contains(hash);
}

std::vector<Robots::Expiry> Robots::in_use(WallTime now) const {
  const std::string since = format_time(now - std::chrono::days(30), TimeForm::kDate);
  std::vector<Expiry> found;
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, entry] : by_name_) {
    const Robot& robot = entry.robot;
    if (robot.expires <= now || robot.last_used < since) continue;
    const Duration notice = std::min<Duration>(std::chrono::days(14), std::chrono::seconds(robot.ttl_s) / 3);
    found.push_back({robot.expires, name, robot.expires - now <= notice, how_to_renew(robot)});
  }
  std::ranges::sort(found);
  return found;
}

std::shared_ptr<const Rules> Robots::rules_of(std::string_view subject) const {
  if (!subject.starts_with(kRobotPrefix)) return nullptr;
  const std::scoped_lock lock(mutex_);
  const auto found = by_name_.find(subject.substr(kRobotPrefix.size()));
  return found == by_name_.end() ? nullptr : found->second.rules;
}

std::map<std::string, std::string> Robots::take_uses() {
  const std::scoped_lock lock(mutex_);
  return std::exchange(uses_, {});
}

std::size_t Robots::size() const {
  const std::scoped_lock lock(mutex_);
  return by_name_.size();
}

}  // namespace kraken::access
