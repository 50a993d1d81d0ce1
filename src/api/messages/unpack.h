#pragma once
// POST /unpack/work on the agent's registry port: `kraken runtime unpack` sends a Report and gets the Task that it
// should be working on. Any other id, or none, cancels its pull. Threads: plain values.

#include <chrono>
#include <string>

#include "src/base/message.h"

namespace kraken::unpack {

inline constexpr std::chrono::milliseconds kPollInterval{500};

/// Values of Task::api.
inline constexpr const char* kCri = "cri";
inline constexpr const char* kDocker = "docker";

struct Task {
  std::string id{};  // empty: there is nothing to do
  std::string repository{}, digest{};
  std::uint64_t bytes = 0;  // of the blobs, as the registry stores them
  std::string api{};        // the only kind of runtime that may pull it; empty: any
  std::string image_id{};   // the digest of its configuration; empty: unknown
  void fields(this auto& s, auto each) { KR_SPARSE(id, repository, digest, bytes, api, image_id) }
};

struct Report {
  std::string worker{};  // random for each process
  std::string id{};      // of its last task
  bool finished = false;
  std::string error{};        // why it finished without the image
  bool is_other_api = false;  // the runtime is not of the task's kind
  void fields(this auto& s, auto each) { KR_REQUIRED(worker) KR_SPARSE(id, finished, error, is_other_api) }
};

}  // namespace kraken::unpack
