// Clients that may add tags and not move them, two at a time, and what must hold of what they push:
//
// 25 kept tags    none of a push's tags named another manifest before it; and it is refused only where one did
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "src/node/metadata/client.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

/// Two of a few tags, or the end of one; `number` draws which.
net::Task<void> add_tags(metadata::Client& client, uint64_t number);

/// Looks at each committed entry before `next`.
class KeptTags final : public CommitListener {
 public:
  explicit KeptTags(CommitListener& next) : next_(next) {}
  void committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                 bool first) override;

 private:
  void look(const metadata::state::PutManifest& put, const metadata::state::Outcome& outcome);

  CommitListener& next_;
  std::map<std::string, Digest> tags_;  // of repository:tag
};

}  // namespace kraken::sim::whole
