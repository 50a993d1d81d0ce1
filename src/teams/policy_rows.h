#pragma once
// This node's copy of the `policy/` settings. A change costs one read, however many rows there are. Threads: any.

#include <mutex>
#include <set>

#include "src/metadata/client.h"
#include "src/net/event.h"
#include "storage/kv/view.h"

namespace kraken::teams {

inline constexpr std::uint32_t kClusterVersion = 5;
inline const std::string kPolicyRows = "policy/";
inline const std::string kRobotRows = "policy/robot/";        // NAME: access::Robot
inline const std::string kDisabledRows = "policy/disabled/";  // SUBJECT
inline const std::string kQuotaRows = "policy/quota/";        // PATTERN: bytes
inline const std::string kBlockRows = "policy/block/";        // DIGEST/COVERED_DIGEST: Block

class PolicyRows {
 public:
  using Rows = std::map<std::string, std::string>;
  using Changes = std::map<std::string, std::optional<std::string>>;  // none: removed
  using Listener = std::function<void(const Changes&)>;

  /// The rows whose names start with `prefix` may have changed. Does not block.
  void changed(std::string_view prefix);
  /// Reads what the store has, before Raft has caught up.
  Result<> load(const kv::View& store, const Listener& listener);
  /// Until cancelled.
  net::Task<> follow(metadata::Client& metadata, Listener listener);
  /// Waits a few seconds until the listener has heard what the cluster has under `prefix`.
  net::Task<> catch_up(metadata::Client& metadata, std::string prefix);
  Rows below(const std::string& prefix) const;

 private:
  void replace(const std::string& prefix, const Rows& current, const Listener& listener);

  net::Event changed_;
  mutable std::mutex mutex_;  // guards the rest
  std::set<std::string> stale_;
  Rows rows_;
};

}  // namespace kraken::teams
