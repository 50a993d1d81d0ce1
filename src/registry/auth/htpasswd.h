#pragma once
// Users and the hashes of their passwords, as `htpasswd -B` writes them: "alice:$2y$10$...". Threads: constant once
// made.

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/error.h"

namespace kraken::access {

class Htpasswd {
 public:
  /// "": nobody.
  Htpasswd() = default;
  /// kInvalidArgument names the file's line, and never what stands behind its colon.
  static Result<Htpasswd> parse(std::string_view text, const std::string& file);
  static Result<Htpasswd> read(const std::string& file);

  /// kInvalidArgument: the name or hash is none, or he is there already.
  Result<> add(std::string_view user, std::string_view hash);
  static Result<> check_user(std::string_view name);
  /// These, and those of `others` whom they do not have.
  Htpasswd with(const Htpasswd& others) const;

  /// "": there is no such user.
  std::string hash_of(std::string_view user) const;
  /// Somebody's, to be as slow about a user that there is not; "": there are none.
  std::string any_hash() const { return hashes_.empty() ? std::string() : hashes_.begin()->second; }
  std::size_t size() const { return hashes_.size(); }
  std::vector<std::string> names() const;

 private:
  std::map<std::string, std::string, std::less<>> hashes_;
};

/// "alice:$2y$10$...", for a password of 1 to 72 bytes: bcrypt would leave out what is behind them.
Result<std::string> line_of(const std::string& user, const std::string& password);

/// Whether that is the password of the hash. As slow as the hash wants it, up to a second: not on a loop.
bool is_password_of(const std::string& hash, const std::string& password);

}  // namespace kraken::access
