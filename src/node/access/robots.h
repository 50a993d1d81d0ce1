#pragma once
// Robot tokens: passwords for programs, which expire and carry their own permissions. Threads: any.

#include <memory>
#include <mutex>

#include "src/api/messages/robot.h"
#include "src/registry/auth/rules.h"

namespace kraken::access {

/// Restarts the robot's lifetime and returns a new secret. The previous one stays valid for `overlap` at most.
std::string rotate_secret(Robot& robot, WallTime now, Duration overlap);

/// Continues a sentence about its expiry.
std::string how_to_renew(const Robot& robot);

class Robots {
 public:
  static constexpr std::string_view kSecretPrefix = "krobot_";

  /// None removes it.
  void set(const std::string& name, std::optional<Robot> robot);
  struct Use {
    std::string subject;
    WallTime until;
  };
  /// The subject that has a secret with this hash. kNotFound. kDenied: it has expired.
  Result<Use> use(const std::string& hash, WallTime now);
  bool has_secret(const std::string& hash) const;
  /// Null if the subject is no robot.
  std::shared_ptr<const Rules> rules_of(std::string_view subject) const;
  /// The names and days of the uses that their robots do not record yet.
  std::map<std::string, std::string> take_uses();
  struct Expiry {
    WallTime at;
    std::string name;
    bool is_near;  // within two weeks, and in the last third of its lifetime
    std::string remedy;
    friend auto operator<=>(const Expiry&, const Expiry&) = default;
  };
  /// The valid tokens that were used in the last 30 days, the next to expire first.
  std::vector<Expiry> in_use(WallTime now) const;
  std::size_t size() const;

 private:
  struct Entry {
    Robot robot;
    std::shared_ptr<const Rules> rules;
  };
  mutable std::mutex mutex_;
  std::map<std::string, Entry, std::less<>> by_name_;
  std::map<std::string, std::string> names_by_hash_;
  std::map<std::string, std::string> uses_;
};

}  // namespace kraken::access
