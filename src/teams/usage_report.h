#pragma once
// `kraken usage`: who stores and does how much. Threads: any loop.

#include "src/admin/health/status.h"
#include "src/teams/service.h"
#include "src/teams/stored.h"

namespace kraken::teams {

class UsageReporter {
 public:
  UsageReporter(Service& service, const admin::StatusDeps& cluster) : service_(service), cluster_(cluster) {}

  /// Of the matching repositories that the caller may pull or administers. Lists them only if there is a pattern.
  net::Task<UsageReport> report(const http::RequestHead& head, std::string pattern);
  /// This node's uploads and traffic, under `repositories`.
  net::Task<UsageReport> own_traffic();

 private:
  net::Task<Garbage> garbage();
  net::Task<std::vector<Usage>> gather(std::string pattern, Names& incomplete);

  Service& service_;
  const admin::StatusDeps& cluster_;
  net::SingleFlight<std::monostate, Garbage> scans_;
  TtlCache<Garbage> last_scan_{1};
};

}  // namespace kraken::teams
