#pragma once
// `kraken usage`: who stores and does how much. Threads: any loop.

#include "src/node/peers/nodes.h"
#include "src/node/teams/service.h"
#include "src/node/teams/stored.h"
#include "src/node/upkeep/repository_size.h"

namespace kraken::teams {

class UsageReporter {
 public:
  UsageReporter(Service& service, const peers::Nodes& nodes) : service_(service), nodes_(nodes) {}

  /// Of the matching repositories that the caller may pull or administers. Lists them only if there is a pattern.
  net::Task<UsageReport> report(const http::RequestHead& head, std::string pattern);
  /// This node's uploads and traffic, under `repositories`.
  net::Task<UsageReport> own_traffic();

 private:
  /// Fills in `untagged_bytes`, unless that takes beyond the deadline.
  net::Task<> count_untagged(Usage& repository, MonotonicTime deadline);
  /// Fills in `cached_bytes` of as many as a few seconds allow. The next call continues with the others.
  net::Task<> count_cached(std::vector<Usage>& repositories);
  net::Task<std::vector<Usage>> gather(std::string pattern, Names& incomplete);

  Service& service_;
  const peers::Nodes& nodes_;
  upkeep::RepositorySizes sizes_{service_.deps.metadata};
  TtlCache<std::optional<std::uint64_t>> untagged_{CacheKind::kUntaggedSizes};
  TtlCache<upkeep::RepositorySize> cached_{CacheKind::kRepositorySizes};
};

}  // namespace kraken::teams
