#pragma once
// The parameters of POST /backup/<operation>. Each operation reads those that apply to it.

#include <cstdint>
#include <optional>
#include <string>

#include "src/base/message.h"

namespace kraken::backup {

/// The label of the only kind of node that runs a drill.
inline constexpr const char* kDrillLabel = "backup-drill";

struct Request {
  std::string operation = {};
  std::string location = {};  // a directory; empty: backup.to
  std::string id = {};        // empty: the newest complete backup
  std::string at = {};        // RFC 3339: ignore later backups
  bool dry_run = false;
  bool with_cached = false;
  bool without_backends = false;
  bool take_over = false;
  std::optional<std::uint64_t> sample = {};  // percent
  std::optional<std::uint64_t> keep_last = {};
  std::optional<std::uint64_t> keep_days = {};
  std::string repo = {};  // a regular expression
  std::string as = {};    // a prefix for restored repositories
  bool full = false;
  bool from_other = false;
  bool overwrite = false;
  bool rights = false;
  bool skip_damaged = false;
  bool from_agents = false;
  bool force = false;
  bool record = false;  // the result, also in another cluster's location
  bool no_hash = false;

  void fields(this auto& s, auto each) {
    KR_REQUIRED(operation)
    KR_SPARSE(location, id, at, dry_run, with_cached, without_backends, take_over, sample, keep_last, keep_days, repo,
              as, full, from_other, overwrite, rights, skip_damaged, from_agents, force, record, no_hash)
  }
};

}  // namespace kraken::backup
