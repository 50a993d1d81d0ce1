#pragma once
// Storage quotas, and the uploads that this node receives. Each node adds up a team's replicated counts by itself, and
// asks the others for their open uploads. docs/guides/teams.md has the rules. Threads: any loop.

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "src/core/pattern_set.h"
#include "src/net/single_flight.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/policy.h"
#include "src/node/metadata/client.h"
#include "src/node/teams/activity.h"
#include "src/node/teams/quota_rules.h"

namespace kraken::teams {

/// "team-a/**" for "team-a/app".
std::string default_team(std::string_view repository);

/// Outlives its meters.
class Quotas final : public catalog::QuotaPort {
 public:
  using Limits = std::map<std::string, std::uint64_t>;  // bytes by pattern

  /// Returns the open uploads of the other nodes that respond.
  using UploadsElsewhere = std::function<net::Task<std::vector<Usage>>()>;

  Quotas(metadata::Client& metadata, Activity& activity, UploadsElsewhere uploads_elsewhere = nullptr)
      : metadata_(metadata), activity_(activity), uploads_elsewhere_(std::move(uploads_elsewhere)) {}

  void set(const Limits& limits);
  Limits limits() const;
  /// Its default team, and the patterns of its quotas.
  std::set<std::string> teams_of(std::string_view repository) const;

  bool covers(const Repository& repository) const override { return !matching(repository.str()).empty(); }
  net::Task<Admitted> admit(catalog::Addition addition) override;
  net::Task<> admit_body(Repository repository, std::uint64_t bytes) override;
  /// kDenied if one of its teams could store no layer.
  net::Task<> admit_upload(Repository repository);

  std::shared_ptr<blobs::UploadMeter> meter(UploadId id, const Repository& repository, std::string subject);
  std::vector<Usage> open_uploads() const;
  /// Fails the subject's uploads at their next bytes.
  std::vector<UploadId> cancel(const std::string& subject);

 private:
  class Meter;
  struct Quota {
    TeamBytes bytes;
    MonotonicTime fresh_until{};
    // What this node has ever added. A measurement may miss what is added while it runs.
    std::uint64_t committed = 0, uploaded = 0;
  };
  using QuotaPtr = std::shared_ptr<Quota>;
  /// Runs under the mutex.
  using Check = std::function<Result<>(const TeamBytes&)>;

  std::vector<QuotaPtr> matching(std::string_view repository) const;
  Result<> check_now(const std::vector<QuotaPtr>& quotas, const Check& check) const;
  /// A refusal rests on a linearizable read, so that a delete counts at once.
  net::Task<> check(std::vector<QuotaPtr> quotas, Check check);
  net::Task<> check_room(std::vector<QuotaPtr> quotas, Repository repository);
  net::Task<metadata::state::SharesAnswer> allowance_of(Repository repository);
  net::Task<> measure(QuotaPtr quota, metadata::Read read);
  /// Null if the check fails.
  std::shared_ptr<void> reserve(std::vector<QuotaPtr> quotas, std::uint64_t bytes, const Check& check);

  metadata::Client& metadata_;
  Activity& activity_;
  const UploadsElsewhere uploads_elsewhere_;
  net::SingleFlight<std::pair<std::string, metadata::Read>> measuring_;
  mutable std::mutex mutex_;  // guards the rest, and the fields of quotas and meters
  PatternSet patterns_;
  std::map<PatternSet::Id, QuotaPtr> quotas_;
  std::set<Meter*> meters_;
};

}  // namespace kraken::teams
