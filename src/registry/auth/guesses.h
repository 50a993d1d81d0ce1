#pragma once
// Slows down password guessing. All limits are per client address, so an attacker cannot lock out a user who connects
// from elsewhere. Threads: any.

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "src/base/clock.h"
#include "src/net/event.h"

namespace kraken::access {

class Guesses {
 public:
  /// `per_minute`: failures allowed from one address, over all users.
  explicit Guesses(unsigned per_minute = 30) : per_minute_(per_minute) {}

  /// Held during an attempt. An address makes one at a time, so that each failure counts before the next attempt
  /// starts.
  using Turn = std::shared_ptr<void>;
  /// kOverloaded after ten seconds in the queue.
  net::Task<Turn> take_turn(std::string address);
  /// Whether the address has neither an attempt in progress nor a reason to wait.
  bool is_clear(const std::string& address, const std::string& user, MonotonicTime now) const;

  /// How long it takes until this address may try a password of this user; 0: it may now.
  std::chrono::seconds wait(const std::string& address, const std::string& user, MonotonicTime now) const;
  void was_wrong(const std::string& address, const std::string& user, MonotonicTime now);
  void was_right(const std::string& address, const std::string& user);

 private:
  struct Tries {
    unsigned wrong = 0;
    MonotonicTime last{};  // of a pair; of an address, when its minute began
    MonotonicTime next{};  // when it may try again
  };
  using Table = std::map<std::string, Tries>;
  static Tries& entry(Table& table, const std::string& key, MonotonicTime now);

  const unsigned per_minute_;
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<net::Event>> turns_;  // notified when the turn ends
  Table pairs_;                                               // by address and user
  Table addresses_;
};

}  // namespace kraken::access
