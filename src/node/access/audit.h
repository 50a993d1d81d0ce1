#pragma once
// The audit log: a JSON line for each write, denial and failed login, written before the response. If the log is
// required, a write also gets an "intent" line, which is synced before anything changes. The file is opened for each
// line, so it can be rotated at any time. Threads: any.

#include <memory>
#include <mutex>
#include <span>
#include <string>

#include "config/access.h"
#include "http/rules.h"
#include "src/core/pull.h"
#include "src/net/file_pool.h"
#include "src/node/access/authenticator.h"

namespace kraken::access {

/// Why the log cannot be written, judging by permissions and free space. Creates nothing. Blocks.
Result<> check_audit_file(const std::string& path);

struct TimedPull {
  Pull pull;
  WallTime time;
};

class Audit {
 public:
  /// `node` is this node's identity. `pool` outlives the log, and the log its entries.
  Audit(std::string node, net::FilePool& pool) : node_(std::move(node)), pool_(pool) {}

  std::shared_ptr<http::AuditEntry> entry(config::Access::Audit settings, const http::Operation& operation,
                                          const Caller& caller, const Source& source);

  /// Writes a line for each, if the settings ask for pulls.
  net::Task<void> add_pulls(config::Access::Audit settings, std::span<const TimedPull> pulls);

  /// Updates `problem` without writing a line. Blocks.
  void probe(const std::string& path);
  /// The error of the latest write or probe, or "".
  std::string problem() const;

 private:
  class Entry;

  Result<> append(const std::string& path, std::string line, bool syncs);
  void report(const Result<>& outcome);

  const std::string node_;
  net::FilePool& pool_;
  std::mutex writing_;
  bool is_torn_ = false;  // the last line was cut short; guarded by writing_
  mutable std::mutex mutex_;
  std::string problem_;
};

}  // namespace kraken::access
