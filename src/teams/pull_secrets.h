#pragma once
// Decides who may read the repositories of an upstream with passthrough, by asking that upstream. Threads: any loop.

#include "src/access/secret_review.h"
#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"
#include "src/net/single_flight.h"
#include "storage/backend/backends.h"

namespace kraken::teams {

class PullSecrets {
 public:
  static constexpr std::chrono::minutes kApprovalLasts{5};
  static constexpr std::chrono::hours kOutageLasts{12};

  /// `backends` outlives it. Null: no upstream has passthrough.
  explicit PullSecrets(const backend::Backends* backends, const Clock& clock = system_clock());

  bool is_on() const { return backends_ != nullptr; }
  /// Whether it belongs to such an upstream, and is not known to be public. The empty name stands for any repository.
  bool is_private(std::string_view repository) const;
  /// kDenied unless it may be read without a pull secret.
  net::Task<> check_public(Repository repository, std::string object);
  net::Task<access::SecretVerdict> review(access::SecretReview request);
  /// The reviews of private repositories so far, by result. Empty unless it is on.
  std::map<std::string, std::uint64_t> counts() const;

 private:
  struct Known {
    access::SecretVerdict verdict;
    WallTime given, fresh_until;
  };

  std::string key_of(const Repository& repository, const std::string& secret) const;
  net::Task<access::SecretVerdict> judge(const backend::Place& place, Repository repository, std::string object,
                                         std::string secret);
  net::Task<Known> ask_upstream(const backend::Place& place, Repository repository, std::string object,
                                std::string secret);

  const backend::Backends* const backends_;
  const Clock& clock_;
  std::string salt_;  // keeps the keys of known_ from being password hashes
  TtlCache<Known> known_{100'000};
  net::SingleFlight<std::string, Known> checks_;
  std::map<std::string, metrics::Counter*> counters_;
};

}  // namespace kraken::teams
