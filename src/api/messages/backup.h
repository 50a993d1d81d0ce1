#pragma once
// The lines of POST /backup/<operation>: events, and last an Outcome together with the operation's result. Member names
// are JSON keys. Threads: plain values.

#include <optional>
#include <vector>

#include "src/base/json_fields.h"

namespace kraken::backup {

struct Event {
  std::string event{}, text{};
  std::uint64_t done = 0, done_bytes = 0;  // of "progress"
  void fields(this auto& s, auto each) { KR_REQUIRED(event) KR_ADDED(text, done, done_bytes) }
};

struct Outcome {
  std::string event{};  // result or failed
  bool dry_run = false;
  std::string code{}, text{};  // of a failure
  std::vector<std::string> problems{};
  void fields(this auto& s, auto each) { KR_REQUIRED(event, dry_run, problems) KR_SPARSE(code, text) }
};

inline json_fields::Json last_event(std::string_view operation, const std::string& node, bool dry_run,
                                    const Result<json_fields::Json>& result) {
  Outcome outcome{"result", dry_run};
  if (!result) outcome = {"failed", dry_run, std::string(info(result.error().code).name), result.error().detail};
  auto line = json_fields::encode(outcome);
  line["schema"] = fmt::format("kraken.backup_{}/1", operation);
  line["asked"] = {{"node", node}, {"at", to_rfc3339(system_clock().wall())}};
  if (result) line.update(*result);
  return line;
}

/// The numbers are unknown while a backup is unfinished.
struct Overview {
  std::string id{}, state{};
  std::optional<std::string> finished_at{}, verified_at{};
  std::optional<double> took_seconds{};
  std::optional<std::uint64_t> repositories{}, tags{}, blobs{}, new_blobs{}, total_bytes{}, new_bytes{},
      missing_blobs{};
  std::optional<std::vector<std::string>> depends_on{};
  void overview_fields(this auto& s, auto each) {
    KR_REQUIRED(id, state, finished_at, took_seconds, repositories, tags, blobs, new_blobs, total_bytes, new_bytes)
    KR_ADDED(missing_blobs, depends_on, verified_at)
  }
  void fields(this auto& s, auto each) { s.overview_fields(each); }
};

struct CreateResult : Overview {
  std::string location{};
  void fields(this auto& s, auto each) {
    s.overview_fields(each);
    KR_REQUIRED(location)
  }
};

struct ListedBackup : Overview {
  std::optional<std::string> drilled_at{};
  void fields(this auto& s, auto each) {
    s.overview_fields(each);
    KR_REQUIRED(drilled_at)
  }
};

struct ListResult {
  std::string location{};
  std::vector<ListedBackup> backups{};
  void fields(this auto& s, auto each) { KR_REQUIRED(location, backups) }
};

struct VerifyResult {
  std::string id{};
  std::uint64_t blobs = 0, hashed_blobs = 0, hashed_bytes = 0;
  std::vector<std::string> depends_on{};
  void fields(this auto& s, auto each) { KR_REQUIRED(id, blobs, hashed_blobs, hashed_bytes) KR_ADDED(depends_on) }
};

struct PruneResult {
  std::uint64_t kept_backups = 0, deleted_backups = 0, deleted_blobs = 0, deleted_bytes = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(kept_backups, deleted_backups, deleted_blobs, deleted_bytes) }
};

struct RestoreResult {
  std::string id{}, cluster{};
  bool full = false, recovery = false, rehearsal = false;
  std::vector<std::string> depends_on{};
  std::uint64_t corrupt_copies = 0, tags = 0, manifests = 0, blobs = 0, copied_bytes = 0, overwritten = 0,
                conflicts = 0;
  std::vector<std::string> problems{};
  std::optional<std::uint64_t> pulled_bytes{};  // of a drill
  void fields(this auto& s, auto each) {
    KR_REQUIRED(id, cluster, full, tags, manifests, blobs, copied_bytes, overwritten, conflicts, problems)
    KR_ADDED(recovery, rehearsal, depends_on, corrupt_copies) KR_SPARSE(pulled_bytes)
  }
};

struct ResumeResult {
  bool was_paused = false, rehearsal = false;
  std::uint64_t different = 0, missing = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(was_paused, different, missing) KR_ADDED(rehearsal) }
};

struct RepairResult {
  std::uint64_t refilled_blobs = 0, lost_blobs = 0, corrupt_copies = 0;
  std::string collection{};
  std::vector<std::string> problems{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(refilled_blobs, lost_blobs, collection, problems) KR_ADDED(corrupt_copies)
  }
};

struct ScrubResult {
  std::uint64_t nodes = 0, files = 0, corrupt_copies = 0, unreadable = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(nodes) KR_ADDED(files, corrupt_copies) }
};

struct CancelResult {
  std::string operation{}, node{};
  void fields(this auto& s, auto each) { KR_REQUIRED(operation, node) }
};

}  // namespace kraken::backup
