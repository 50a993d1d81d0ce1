#pragma once
// Decides who may read the repositories of an upstream with passthrough, by asking that upstream. Threads: any loop.

#include <map>

#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"
#include "src/net/single_flight.h"
#include "src/node/teams/cached_repositories.h"
#include "src/registry/auth/secret_review.h"
#include "storage/backend/backends.h"

namespace kraken::teams {

class PullSecrets {
 public:
  static constexpr std::chrono::minutes kApprovalLasts{5};
  static constexpr std::chrono::hours kOutageLasts{12};
  /// Both outlive it. `backends` may be null.
  PullSecrets(const backend::Backends* backends, CachedRepositories& cached, const Clock& clock = system_clock());

  bool is_on() const { return has_passthrough() || cached_.has_private(); }
  /// Whether it belongs or belonged to such an upstream, and is not known to be public. The empty name stands for any
  /// repository.
  bool is_private(std::string_view repository) const;
  /// kDenied unless it may be read without a pull secret.
  net::Task<> check_public(Repository repository, std::string object);
  net::Task<access::SecretVerdict> review(
      access::SecretReview
          request);  /// Why nobody may read a repository whose upstream can no longer be asked; empty for all others.
  std::string why_closed(const Repository& repository) const;
  /// Gives a record to a cached repository that has none.
  net::Task<> record_if_missing(Repository repository);
  /// Another node may have learned that the repository has become private.
  void note_record(const CachedFrom& record);
  /// The reviews of private repositories so far, by result. Empty unless it is on.
  std::map<std::string, std::uint64_t> counts() const;

 private:
  struct Judgement {
    access::SecretVerdict verdict;
    WallTime given, fresh_until;
    bool is_certain = true;  // as SecretCheck::Outcome's
    bool is_narrow = false;  // holds for one object, because no manifest could be checked
    auto owned() const { return std::tie(verdict.challenge, verdict.message); }
  };
  /// One request's question to an upstream.
  struct Question {
    const backend::Place& place;
    Repository repository;
    std::string upstream;  // the repository's name there, with the host
    std::string object, secret;
  };
  bool has_passthrough() const { return backends_ != nullptr && backends_->has_passthrough(); }
  const backend::Place* place_of(const Repository& repository) const;
  std::string key_of(const std::string& upstream, const std::string& secret, const std::string& object = {}) const;
  void forget(const std::string& upstream, const std::string& secret);
  /// Whether it may be read without a secret. Keeps the record up to date.
  net::Task<Judgement> judge_anonymous(Question question);
  net::Task<Judgement> judge(Question question);
  /// Remembers the result under `key`.
  net::Task<Judgement> ask(Question question, std::string key);
  net::Task<Judgement> ask_upstream(Question question, std::string key);

  const backend::Backends* const backends_;
  CachedRepositories& cached_;
  const Clock& clock_;
  std::string salt_;  // keeps the keys of judgements_ from being password hashes
  TtlCache<Judgement> judgements_{CacheKind::kPullSecrets};
  net::SingleFlight<std::string, Judgement> checks_;
  std::map<std::string, metrics::Counter*> counters_;
};

}  // namespace kraken::teams
