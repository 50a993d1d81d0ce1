#pragma once
// Comparison: what a remote ought to have, against what it has. Each tag, and each manifest without one, is asked for
// there; what differs gets a task, as a push does. So whatever kept a value from arriving, it arrives in the end.
// Threads: `next` any loop; the work is done on the executor's. What is passed to the constructor outlives it.

#include <string>
#include <vector>

#include "src/net/loop.h"
#include "src/node/jobs/run.h"
#include "src/node/replication/replication.h"

namespace kraken::replication {

struct Difference {
  std::string value;  // "library/app:v1"
  std::string here;   // digest
  std::string there;  // the same; "": it is not there
};

/// How far a comparison has come.
struct Place {
  std::uint32_t shard = 0;  // counted from 0
  std::string repository;   // the last one that was looked at; "": none yet
  std::string tag;          // its last tag; "": all of them were, or none yet
  bool is_in_repository = false;
  bool is_behind_tags = false;  // then the manifests without a tag follow, from `manifest` on
  std::optional<metadata::state::NamedManifest> manifest = std::nullopt;
};

struct ComparedPage {
  std::vector<Difference> differences;
  std::size_t compared = 0;
  std::optional<Place> next;  // none: that was all
};

class Comparison {
 public:
  Comparison(Replication& replication, Content content, net::Loop& loop)
      : replication_(replication), content_(content), loop_(loop) {}

  // Jobs that emit each difference. The run's subject is the remote.
  net::Task<void> run_now(jobs::Run& run);
  net::Task<void> run_scheduled(jobs::Run& run, metadata::ShardId shard);

  /// The page behind `place`. `adds_tasks`: what differs is sent. kNotFound: no such remote.
  net::Task<ComparedPage> next(std::string remote, Place place, bool adds_tasks);

 private:
  struct Candidate {
    Value value;
    std::uint64_t revision = 0;  // of a tag
  };
  net::Task<void> compare_shard(jobs::Run& run, metadata::ShardId shard);
  net::Task<ComparedPage> look(std::string remote, Place place, bool adds_tasks);
  net::Task<std::vector<Candidate>> tags(std::string remote, metadata::ShardId shard, Place& place,
                                         ComparedPage& result) const;
  net::Task<std::vector<Candidate>> untagged(metadata::ShardId shard, Place& place) const;
  net::Task<std::optional<Difference>> compare(std::string remote, Candidate candidate, bool adds_task) const;

  Replication& replication_;
  const Content content_;
  net::Loop& loop_;
};

}  // namespace kraken::replication
