#pragma once
// One image that is imported from an upstream, pushed, deleted and evicted concurrently, and what must hold of it:
//
// 27 imports     an import never replaces a tag that a client has pushed or deleted
// 28 evictions   a cached blob is evicted only while no pushed manifest references it, and only by a proposer that knew
//                every repository to which it had been added
// 38 expiry      expiry, cleanup, usage counting and `gc free` run meanwhile, and forget no pushed manifest

#include <map>
#include <set>

#include "src/node/metadata/client.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

/// `number` selects the operation.
net::Task<void> change_cached(metadata::Client& client, size_t node, uint64_t number);

/// Checks each committed entry after `next`.
class CachedImages final : public CommitListener {
 public:
  explicit CachedImages(CommitListener& next) : next_(next) {}
  void committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                 bool first) override;

 private:
  void check(const metadata::state::Command& command, const metadata::state::Outcome& outcome);

  CommitListener& next_;
  std::set<TagName> changed_by_clients_;
  std::set<Digest> pushed_;
  std::map<Digest, std::set<Repository>> mounts_;
  std::map<Digest, std::set<metadata::state::RefName>> pushed_refs_;
};

}  // namespace kraken::sim::whole
