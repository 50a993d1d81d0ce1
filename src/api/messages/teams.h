#pragma once
// The JSON of the routes and rows of src/node/teams. Threads: plain values.

#include <optional>

#include "src/api/messages/robot.h"

namespace kraken::teams {

using Names = std::vector<std::string>;

/// The response to a change.
struct Applied {
  Names behind{};  // nodes that do not enforce it yet
  std::string warning{};
  std::string secret{};  // of a token
  std::optional<WallTime> expires{};
  Names digests{};       // that a block covers
  Names repositories{};  // that were opened
  Names subjects{};      // that were disabled or enabled
  void fields(this auto& s, auto each) {
    KR_REQUIRED(behind) KR_SPARSE(warning, secret, expires, digests, repositories, subjects)
  }
};

struct RobotList {
  std::vector<access::Robot> tokens{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tokens) }
};

struct NameList {
  Names names{};
  void fields(this auto& s, auto each) { KR_REQUIRED(names) }
};

struct Block {
  std::string digest{}, reason{}, by{};
  std::string index{};  // the blocked index that lists it
  WallTime at{};
  void fields(this auto& s, auto each) { KR_REQUIRED(digest, reason, by, at) KR_SPARSE(index) }
};

struct Blocks {
  std::vector<Block> blocks{};
  std::size_t agents = 0;
  Names unconfirmed{};  // agents that enforce another list
  Names unanswered{};   // nodes, whose agents are not counted
  Names missing{};      // agents that are not counted, and last enforced another list
  void fields(this auto& s, auto each) { KR_REQUIRED(blocks, agents, unconfirmed, unanswered) KR_ADDED(missing) }
};

/// A host's last pull of an image from one repository.
struct HostPull {
  std::string host{}, address{};  // the name is empty unless an agent has reported the pull
  std::string repository{}, tag{}, digest{};
  WallTime time{};
  std::string state{};  // "cached", "not cached", "no answer", "not running" or "no agent"
  void fields(this auto& s, auto each) { KR_REQUIRED(host, address, repository, tag, digest, time, state) }
};

struct Whereabouts {
  std::string digest{}, blocked{};
  Names repositories{}, tags{}, deleted_tags{}, nodes{}, agents{};
  Names unanswered{};  // agents and nodes, as "NAME: REASON"
  bool more_tags = false;
  std::optional<std::vector<HostPull>> pulls{};  // newest first; none from a node that does not record them
  Names incomplete{};                            // why `pulls` may lack some of the last 30 days
  void fields(this auto& s, auto each) {
    KR_REQUIRED(digest, repositories, tags, more_tags, deleted_tags, nodes, agents, unanswered)
    KR_SPARSE(blocked) KR_ADDED(pulls, incomplete)
  }
};

/// Of a team, a repository or a subject.
struct Usage {
  std::string name{};
  std::string subject{};  // between nodes, `name` is a repository that this subject used
  std::optional<std::uint64_t> quota_bytes{};
  std::uint64_t stored_bytes = 0, manifests = 0, unreferenced_bytes = 0, uploads = 0, upload_bytes = 0;
  std::uint64_t pushes = 0, pushed_bytes = 0, upstream_requests = 0;  // in the last hour
  std::optional<std::uint64_t> unreferenced_limit_bytes{};
  std::uint64_t cached_manifests = 0;  // those of `manifests` that came from an upstream or a bucket
  // Unless counting takes too long; the former only under a quota or for a pattern:
  std::optional<std::uint64_t> untagged_bytes{}, cached_bytes{};
  std::uint64_t cached_bytes_at_least = 0;  // what has been counted so far, in place of `cached_bytes`
  // Of all repositories under the quota, also those that the report leaves out:
  std::optional<std::uint64_t> quota_used_bytes{};
  std::string quota_source{};
  std::string refusal{};  // what their pushes are told
  void fields(this auto& s, auto each) {
    KR_REQUIRED(name, stored_bytes, manifests, unreferenced_bytes, uploads, upload_bytes, pushes, pushed_bytes,
                upstream_requests)
    KR_SPARSE(subject, quota_bytes, unreferenced_limit_bytes, cached_manifests, untagged_bytes, cached_bytes)
    KR_SPARSE(cached_bytes_at_least, quota_used_bytes, quota_source, refusal)
  }
  void add(const Usage& other);
};

struct UsageReport {
  std::vector<Usage> teams{}, repositories{}, subjects{};  // the largest first
  Names incomplete{};                                      // what is missing, and why
  void fields(this auto& s, auto each) { KR_REQUIRED(teams, repositories, subjects, incomplete) }
};

/// Of a repository that an upstream with passthrough has filled.
struct CachedFrom {
  std::string upstream{};  // "HOST:PORT/NAME"
  bool is_private = true;
  std::optional<WallTime> empty_since{};
  void fields(this auto& s, auto each) { KR_REQUIRED(upstream, is_private) KR_SPARSE(empty_since) }
};

struct CancelledUploads {
  std::size_t uploads = 0;
  Names unanswered{};
  void fields(this auto& s, auto each) { KR_REQUIRED(uploads, unanswered) }
};

}  // namespace kraken::teams
