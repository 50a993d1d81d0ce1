#pragma once
// POST /preheat/work on the tracker port: an agent sends a Report and gets its Work. Unknown JSON fields are ignored
// and missing ones keep their defaults, so releases can add fields. Threads: plain values.

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "src/base/error.h"

namespace kraken::preheat {

inline constexpr std::size_t kErrorBytesMax = 200;

/// Of one target in one job.
struct Progress {
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;  // 0 until the manifests have been read
  bool finished = false;
  std::string error = {};  // why it finished without the image
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Progress, done_bytes, total_bytes, finished, error)

struct Report {
  std::string name;
  std::string address;
  std::map<std::string, Progress> jobs;  // by id
  // A node of 0.6.0 gives no job with these options to an agent that does not send them.
  bool supports_include = true;
  bool supports_unpack = true;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Report, name, address, jobs, supports_include, supports_unpack)

struct Assignment {
  std::string id;
  std::string repository;
  std::string digest;
  std::string platform;  // empty: the agent's own
  bool ready = false;    // the nodes have the image
  std::vector<std::string> include = {};
  bool unpack = false;  // it is finished only when the host's runtime has the image
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Assignment, id, repository, digest, platform, ready, include, unpack)

struct Work {
  std::vector<Assignment> jobs;  // oldest first
  std::uint32_t poll_seconds = 1;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Work, jobs, poll_seconds)

inline std::string encode(const nlohmann::json& message) {
  return message.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

template <class Message>
Result<Message> decode(std::string_view text) {
  try {
    return nlohmann::json::parse(text).get<Message>();
  } catch (const nlohmann::json::exception& error) {
    return fail(Code::kInvalidArgument, "invalid JSON: {}", error.what());
  }
}

}  // namespace kraken::preheat
