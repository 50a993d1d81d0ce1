#pragma once
// The messages of /jobs. Times are in Unix milliseconds. Threads: plain values.

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "src/base/clock.h"
#include "src/base/error.h"
#include "src/base/message.h"

namespace kraken::jobs {

enum class State : std::uint8_t { kPending, kRunning, kSuccess, kFail, kCancelled };
std::string name(State state);
void to_json(nlohmann::ordered_json& json, State state);
void from_json(const nlohmann::ordered_json& json, State& state);

/// One run of a job.
struct Record {
  std::string id = {};
  std::string kind;
  std::string subject = {};  // such as a repository or a remote
  std::string node = {};     // empty: the job spans the cluster
  std::string by = {};
  bool dry_run = false;
  State state = State::kRunning;
  std::int64_t started_ms = 0;
  std::int64_t updated_ms = 0;
  std::string phase = {};  // what `done` and `total` count
  std::uint64_t done = 0;
  std::uint64_t total = 0;  // 0: unknown
  std::map<std::string, std::uint64_t> counts = {};
  std::string error = {};
  bool is_listed = true;  // false for a short query, which is neither stored nor listed

  bool is_active() const { return state <= State::kRunning; }
  void fields(this auto& s, auto each) {
    KR_REQUIRED(by, counts, done, dry_run, error, id, kind, node, phase, started_ms, state, subject, total, updated_ms)
  }
};

/// Removes and returns the ended runs of each kind beyond the first ten.
std::vector<Record> take_old(std::vector<Record>& records);

struct ScheduleStatus {
  std::string kind;
  std::string subject;
  std::int64_t interval_ms = 0;
  std::int64_t last_ms = 0;  // of the shard whose last run is the oldest; 0: never
  std::int64_t next_ms = 0;
  std::string paused;  // the reason, if it is
  void fields(this auto& s, auto each) { KR_REQUIRED(interval_ms, kind, last_ms, next_ms, paused, subject) }
};

struct Listing {
  std::vector<Record> jobs;  // newest first
  std::vector<ScheduleStatus> schedules;
  void fields(this auto& s, auto each) { KR_REQUIRED(jobs, schedules) }
};

inline std::int64_t unix_ms(const Clock& clock) {
  return clock.wall().time_since_epoch() / std::chrono::milliseconds(1);
}

}  // namespace kraken::jobs
