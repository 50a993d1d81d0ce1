#pragma once
// The query parameters of POST /backup/<operation>. Each operation reads those that apply to it.

#include <cstdint>
#include <optional>
#include <string>

namespace kraken::backup {

/// The label of the only kind of node that runs a drill.
inline constexpr const char* kDrillLabel = "backup-drill";

struct Request {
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

  void fields(this auto& s, const auto& each) {
    each("location", s.location);
    each("id", s.id);
    each("at", s.at);
    each("dry_run", s.dry_run);
    each("with_cached", s.with_cached);
    each("without_backends", s.without_backends);
    each("take_over", s.take_over);
    each("sample", s.sample);
    each("keep_last", s.keep_last);
    each("keep_days", s.keep_days);
    each("repo", s.repo);
    each("as", s.as);
    each("full", s.full);
    each("from_other", s.from_other);
    each("overwrite", s.overwrite);
    each("rights", s.rights);
    each("skip_damaged", s.skip_damaged);
    each("from_agents", s.from_agents);
    each("force", s.force);
    each("record", s.record);
    each("no_hash", s.no_hash);
  }
};

}  // namespace kraken::backup
