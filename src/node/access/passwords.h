#pragma once
// Whether a password is its user's. A hash takes from 60 ms to a second, on threads of its own: whoever was right keeps
// being so for five minutes without one, and a thousand hosts that come at once with one secret wait for one hash.
// Threads: any.

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "src/base/ttl_cache.h"
#include "src/net/file_pool.h"
#include "src/net/single_flight.h"
#include "src/net/task.h"
#include "src/registry/auth/htpasswd.h"

namespace kraken::access {

class Passwords {
 public:
  Passwords();
  Passwords(const Passwords&) = delete;
  Passwords& operator=(const Passwords&) = delete;
  ~Passwords() = default;

  void set(Htpasswd users);
  /// Says of a user that his password is still the same, and nothing about it; "": there is no such user.
  std::string mark_of(const std::string& user) const;
  /// Whether `check` would say yes without a hash.
  bool remembers(const std::string& user, const std::string& password) const;
  /// An unknown user takes as long as a known one. kOverloaded: too many passwords wait to be looked at.
  net::Task<bool> check(std::string user, std::string password);

 private:
  std::string key_of(const std::string& user, const std::string& hash, const std::string& password) const;
  net::Task<bool> compare(std::string key, std::string hash, std::string password, bool is_known);

  const std::string secret_;  // of this process: keys of what is remembered mean nothing elsewhere
  mutable std::mutex mutex_;
  std::shared_ptr<const Htpasswd> users_;
  std::map<std::string, std::string> marks_;  // of users_
  net::SingleFlight<std::string, bool> comparisons_;
  TtlCache<bool> right_{CacheKind::kPasswords};
  net::FilePool hashing_;
};

}  // namespace kraken::access
