#pragma once
// Storage quotas, and the uploads that this node receives. Each node adds up a team's counts by itself, and limits the
// bytes that it has received for the team and that no manifest references yet. Threads: any loop.

#include <set>

#include "src/blobs/service.h"
#include "src/metadata/client.h"
#include "src/net/single_flight.h"
#include "src/teams/activity.h"

namespace kraken::teams {

/// "team-a/**" for "team-a/app".
std::string default_team(std::string_view repository);

/// Outlives its meters.
class Quotas {
 public:
  using Limits = std::map<std::string, std::uint64_t>;  // bytes by pattern

  Quotas(metadata::Client& metadata, Activity& activity) : metadata_(metadata), activity_(activity) {}

  void set(const Limits& limits);
  Limits limits() const;
  /// Its default team, and the patterns of its quotas.
  std::set<std::string> teams_of(std::string_view repository) const;
  /// kDenied if one of its teams has reached its quota.
  net::Task<> admit(std::string repository);

  std::shared_ptr<blobs::UploadMeter> meter(UploadId id, const Repository& repository, std::string subject);
  std::vector<Usage> open_uploads() const;
  /// Fails the subject's uploads at their next bytes.
  std::vector<UploadId> cancel(const std::string& subject);
  void note_referenced(const Repository& repository, const std::vector<Digest>& blobs);
  /// Forgets the uploads whose manifest went to another node, or that were collected.
  net::Task<> settle_all();

 private:
  class Meter;
  struct Quota {
    std::string pattern;
    std::uint64_t limit = 0;
    std::uint64_t stored = 0;
    MonotonicTime fresh_until{};
    std::map<Digest, std::uint64_t> unreferenced{};
    std::uint64_t pending = 0;  // the bytes of those, and of open uploads
  };
  using QuotaPtr = std::shared_ptr<Quota>;

  std::vector<QuotaPtr> matching(std::string_view repository) const;
  Result<> check_stored(const Quota& quota) const;
  Result<> check_pending(const Quota& quota, std::uint64_t blob_bytes) const;
  net::Task<> measure(QuotaPtr quota, metadata::Read read);
  net::Task<> settle(QuotaPtr quota);

  metadata::Client& metadata_;
  Activity& activity_;
  net::SingleFlight<std::string> measuring_, settling_;
  mutable std::mutex mutex_;  // guards the rest, and the fields of quotas and meters
  access::PatternSet patterns_;
  std::map<access::PatternSet::Id, QuotaPtr> quotas_;
  std::set<Meter*> meters_;
};

}  // namespace kraken::teams
