#pragma once
// Responses that no other directory owns. Member names are JSON keys, and times are in RFC 3339. Threads: plain values.

#include <map>
#include <set>

#include "src/api/route.h"

namespace kraken::api {

using Names = std::vector<std::string>;
/// Null in JSON if there is none.
using Text = std::optional<std::string>;

inline Text unless_empty(std::string text) { return text.empty() ? Text() : std::move(text); }

struct CacheStatus {
  std::optional<double> expiry_s{};
  Names pins{};
  void fields(this auto& s, auto each) { KR_REQUIRED(expiry_s, pins) }
};

struct Dropped {
  std::uint64_t manifests = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(manifests) }
};

struct Pinned {
  std::string name{};
  std::optional<bool> was_pinned{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name) KR_SPARSE(was_pinned) }
};

/// In all lists, `next` is the `after` of the next page.
struct RepositoryList {
  struct Entry {
    std::string name{};
    std::string reference{};  // the tag or digest that a search has found in it
    void fields(this auto& s, auto each) { KR_REQUIRED(name) KR_SPARSE(reference) }
  };
  std::vector<Entry> repositories{};
  Text next{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repositories, next) }
};

struct TagChange {
  Text time{}, by{}, action{};
};

struct Tag : TagChange {
  std::string repository{}, tag{}, digest{};
  std::uint64_t revision = 0;
  std::string origin{};
  Text last_pulled{};     // its image, by any name
  std::string blocked{};  // why the image, one of its platforms or a layer is refused
  void fields(this auto& s, auto each) {
    KR_SPARSE(repository)
    KR_REQUIRED(tag, digest, revision) KR_ADDED(time, by, action, origin, last_pulled) KR_SPARSE(blocked)
  }
};

struct TagList {
  std::string repository{};
  std::vector<Tag> tags{};
  Text next{};
  std::optional<std::uint64_t> total{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, tags, next) KR_SPARSE(total) }
};

struct RemovedTag {
  std::string repository{}, tag{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, tag) }
};

struct TagEvent : TagChange {
  std::uint64_t revision = 0;
  Text digest{};  // none: a delete
  bool current = false, available = false;
  void fields(this auto& s, auto each) { KR_REQUIRED(revision, digest, time, by, action, current, available) }
};

struct TagHistory {
  std::string repository{}, tag{};
  std::vector<TagEvent> history{};  // newest first
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, tag, history) }
};

struct UntaggedList {
  struct Image {
    std::string digest{};
    Text time{}, last_pulled{};
    void fields(this auto& s, auto each) { KR_REQUIRED(digest, time) KR_ADDED(last_pulled) }
  };
  std::string repository{};
  std::vector<Image> images{};
  Text next{};
  void fields(this auto& s, auto each) { KR_REQUIRED(repository, images, next) }
};

struct RepositorySize {
  std::string repository{};
  std::uint64_t bytes = 0;
  bool complete = false;  // otherwise `bytes` is a lower bound
  std::optional<std::uint64_t> manifests{}, imported_manifests{}, pushed_bytes{};
  void fields(this auto& s, auto each) {
    KR_REQUIRED(repository, bytes, complete) KR_SPARSE(manifests, imported_manifests, pushed_bytes)
  }
};

/// What the cluster calls an image, a repository or a pattern that begins with a registry's host.
struct StoredName {
  std::string name{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name) }
};

struct RepositoryContent {
  std::uint64_t tags = 0, untagged = 0;
  void fields(this auto& s, auto each) { KR_REQUIRED(tags, untagged) }
};

struct DeletedTags {
  struct Tag {
    std::string tag{}, manifest{};
    double deleted_s = 0;  // at least so long ago
    void fields(this auto& s, auto each) { KR_REQUIRED(tag, manifest, deleted_s) }
  };
  std::vector<Tag> tags{};
  void fields(this auto& s, auto each) { KR_REQUIRED(tags) }
};

struct Undeleted {
  std::string manifest{};
  Names tags{};
  void fields(this auto& s, auto each) { KR_REQUIRED(manifest, tags) }
};

struct Directory {
  struct User {
    std::string name{};
    Names groups{};
    std::string source{};
    bool disabled = false;
    void fields(this auto& s, auto each) { KR_REQUIRED(name, groups) KR_SPARSE(source, disabled) }
  };
  struct Member {
    std::string who{};
    Names groups{};
    Names sources{};  // of each of those memberships
    void fields(this auto& s, auto each) { KR_REQUIRED(who, groups) KR_SPARSE(sources) }
  };
  struct Rule {
    std::string to{}, repositories{};
    Names may{};
    std::string source{};
    void fields(this auto& s, auto each) { KR_REQUIRED(to, repositories, may) KR_SPARSE(source) }
  };
  std::vector<User> users{};
  std::vector<Member> groups{};
  std::vector<Rule> rules{};
  void fields(this auto& s, auto each) { KR_REQUIRED(users, groups, rules) }
};

struct Explanation {
  bool allowed = false;
  Names lines{};
  void fields(this auto& s, auto each) { KR_REQUIRED(allowed, lines) }
};

/// The response to a change of users or permissions.
struct Saved {
  Names behind{};  // nodes that have not confirmed it within five seconds
  std::string warning{};
  void fields(this auto& s, auto each) { KR_REQUIRED(behind) KR_SPARSE(warning) }
};

/// The subjects of a request that have authenticated at a node.
struct SeenSubjects {
  Names subjects{};
  void fields(this auto& s, auto each) { KR_REQUIRED(subjects) }
};

struct Revocations {
  std::set<std::string> keys{};
  std::map<std::string, std::int64_t> names{};  // Unix time, up to which their certificates are revoked
  void fields(this auto& s, auto each) { KR_REQUIRED(keys, names) }
};

struct PreheatRequest {
  std::string image{};  // REPOSITORY:TAG or REPOSITORY@DIGEST
  Names agents{}, include{};
  std::string platform{};
  std::int64_t timeout_seconds = 3600;
  bool unpack = false;
  void fields(this auto& s, auto each) { KR_ADDED(image, agents, include, platform, timeout_seconds, unpack) }
};

struct PreheatJob {
  std::string id{}, image{}, digest{};
  Text platform{};
  Names include{};
  Text by{};
  std::string created{}, state{};
  std::uint64_t done = 0, of = 0, failed = 0, done_bytes = 0;  // of targets
  std::optional<std::uint64_t> total_bytes{};
  std::map<std::string, std::string> failures{};
  Text warning{};
  bool unpack = false;
  Names missing{};  // agents that a pattern matches, but that have stopped reporting
  void fields(this auto& s, auto each) {
    KR_REQUIRED(id, image, digest, platform)
    KR_ADDED(include, unpack, missing)
    KR_REQUIRED(by, created, state, done, of, failed, done_bytes, total_bytes, failures, warning)
  }
};

struct PreheatJobs {
  std::vector<PreheatJob> jobs{};
  void fields(this auto& s, auto each) { KR_REQUIRED(jobs) }
};

}  // namespace kraken::api
