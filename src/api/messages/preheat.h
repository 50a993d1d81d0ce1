#pragma once
// The messages of preheat jobs between agents and nodes, and among nodes. An agent sends a Report and gets its Work.
// Threads: plain values.

#include <array>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include <vector>

#include "src/base/message.h"

namespace kraken::preheat {

inline constexpr std::size_t kErrorBytesMax = 200;

/// Of one target in one job.
struct Progress {
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;  // 0 until the manifests have been read
  bool finished = false;
  std::string error = {};  // why it finished without the image
  void fields(this auto& s, auto each) { KR_ADDED(done_bytes, error, finished, total_bytes) }
};

struct Report {
  std::string name;
  std::string address;
  std::map<std::string, Progress> jobs;  // by id
  void fields(this auto& s, auto each) { KR_ADDED(address, jobs, name) }
};

struct Assignment {
  std::string id;
  std::string repository;
  std::string digest;
  std::string platform;  // empty: the agent's own
  bool ready = false;    // the nodes have the image
  std::vector<std::string> include = {};
  bool unpack = false;  // it is finished only when the host's runtime has the image
  void fields(this auto& s, auto each) { KR_ADDED(digest, id, include, platform, ready, repository, unpack) }
};

struct Work {
  std::vector<Assignment> jobs;  // oldest first
  std::uint32_t poll_seconds = 1;
  void fields(this auto& s, auto each) { KR_ADDED(jobs, poll_seconds) }
};

using AddressesByName = std::map<std::string, std::set<std::string>>;

/// The agents that report to one node.
struct NodeAgents {
  AddressesByName agents{};
  bool just_started = false;  // so some of them may not have reported yet
  AddressesByName missing{};
  void fields(this auto& s, auto each) { KR_ADDED(agents, just_started) KR_SPARSE(missing) }
};

/// An agent's last report to a node. It travels as an array of the two members.
struct AgedProgress {
  std::uint32_t age_ms = 0;
  Progress progress{};

  using Pair = std::array<nlohmann::ordered_json, 2>;
  Pair wire() const;
  static Result<AgedProgress> from_wire(const Pair& pair);
};

/// What one node has heard about a job. It travels as its map.
struct NodeProgress {
  std::map<std::string, AgedProgress> by_target{};

  std::map<std::string, AgedProgress> wire() const { return by_target; }
  static Result<NodeProgress> from_wire(std::map<std::string, AgedProgress> all) {
    return NodeProgress{std::move(all)};
  }
};

}  // namespace kraken::preheat
