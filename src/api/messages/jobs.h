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
void to_json(nlohmann::json& json, State state);
void from_json(const nlohmann::json& json, State& state);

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
};

struct Listing {
  std::vector<Record> jobs;  // newest first
  std::vector<ScheduleStatus> schedules;
};

/// For Record and Listing. A missing field is an error.
template <class Message>
Result<Message> decode(std::string_view text);
template <class Message>
std::string encode(const Message& message);

inline std::int64_t unix_ms(const Clock& clock) {
  return clock.wall().time_since_epoch() / std::chrono::milliseconds(1);
}

}  // namespace kraken::jobs

namespace kraken {

template <>
inline std::string message_text(const jobs::Record& message, int /*indent*/) {
  return jobs::encode(message);
}
template <>
inline std::string message_text(const jobs::Listing& message, int /*indent*/) {
  return jobs::encode(message);
}
template <>
inline Result<jobs::Record> parse_message(std::string_view text) {
  return jobs::decode<jobs::Record>(text);
}
template <>
inline Result<jobs::Listing> parse_message(std::string_view text) {
  return jobs::decode<jobs::Listing>(text);
}

}  // namespace kraken
