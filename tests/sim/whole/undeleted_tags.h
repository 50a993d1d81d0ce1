// Tags that are pushed, deleted and had back, and what must hold of them:
//
// 26 undelete     a tag that is had back was not there
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "src/node/metadata/client.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

/// Pushes an image that nobody pushed before under one of a few tags, deletes one of these or has one back; `number`
/// draws what.
net::Task<void> change_undeleted(metadata::Client& client, size_t node, uint64_t number);

/// Looks at each committed entry before `next`.
class UndeletedTags final : public CommitListener {
 public:
  explicit UndeletedTags(CommitListener& next) : next_(next) {}
  void committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                 bool first) override;

 private:
  void named(const TagName& tag, const Digest& manifest);

  CommitListener& next_;
  std::map<std::string, Digest> tags_;
  std::set<std::pair<std::string, Digest>> seen_;  // only an undelete names an image by a tag again
};

}  // namespace kraken::sim::whole
