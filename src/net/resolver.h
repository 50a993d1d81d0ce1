#pragma once
// Names to addresses. getaddrinfo blocks for as long as it likes and cannot be cancelled, so each name that is being
// looked up has a thread of its own, which nobody joins: no name waits for another, and neither a loop nor the process
// waits for DNS when it ends.
//
//  - Lookups of one name at the same time are one.
//  - While DNS does not answer for a name, the addresses that it gave last stay in use. "No such name" is an answer.
//  - `lookups_max` names at a time; one more is refused, unless its last addresses are known.
//
// Threads: any.

#include <atomic>
#include <boost/asio/ip/address.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/net/task.h"

namespace kraken::net {

class Resolver {
 public:
  using Addresses = std::vector<boost::asio::ip::address>;
  /// Runs on a thread of its own and may block for ever; what it touches must never end. kNotFound: DNS says that there
  /// is no such name, or no address of it. Any other error: nobody could say.
  using Lookup = std::function<Result<Addresses>(const std::string& name)>;

  struct Limits {
    std::size_t lookups_max = 64;
    std::size_t names_max = 1024;  // remembered
    /// For a fresh answer, where an older one is known.
    Duration patience = std::chrono::milliseconds(200);
    /// A lookup that gave no answer is not repeated sooner, where an older one is known.
    Duration retry_after = std::chrono::seconds(1);
    /// After so long a lookup may be stuck for ever, and the name gets a second one, but never a third.
    Duration stuck_after = std::chrono::seconds(30);
  };

  /// getaddrinfo.
  static Result<Addresses> ask_system(const std::string& name);

  explicit Resolver(Lookup lookup = ask_system);
  Resolver(Lookup lookup, Limits limits);
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;
  /// Lookups that run go on; nobody hears of them.
  ~Resolver();

  /// At least one, each once, in the resolver's order; an address gives itself. An answer that is no older than `fresh`
  /// needs no lookup. With a timeout of zero nobody waits: what is known comes at once, and the lookup goes on beside.
  /// kUnavailable with the name in the detail, kCancelled.
  Task<Addresses> addresses(std::string name, Duration timeout, Duration fresh = Duration::zero());

  /// For commands, which have no second attempt. The first answer for a name may then take 30 s whatever the timeout,
  /// enough for the system to give up on a silent name server, and it is kept for five minutes.
  void be_patient() { is_patient_ = true; }
  bool is_patient() const { return is_patient_; }

 private:
  struct Name;
  struct State;
  class Wait;
  const std::shared_ptr<State> state_;
  std::atomic<bool> is_patient_ = false;
};

/// The process's own.
Resolver& resolver();

/// The order in which to try them (RFC 8305 §4): the preferred family first, then in turn, as far as both last.
Resolver::Addresses in_turn(const Resolver::Addresses& addresses);

}  // namespace kraken::net
