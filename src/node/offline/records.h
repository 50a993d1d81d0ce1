#pragma once
// The blob records in the metadata of stopped nodes. Threads: one; blocks on the disk.

#include <map>
#include <memory>

#include "src/node/metadata/state/rows.h"
#include "src/node/metadata/state/shards.h"
#include "src/node/offline/repair.h"
#include "storage/kv/store.h"

namespace kraken::offline {

class Records {
 public:
  using Rows = std::map<Digest, metadata::state::BlobRow>;

  explicit Records(Listener& listener) : listener_(listener) {}

  /// Unreadable metadata is a warning. kInvalidArgument: it is another node's, or another cluster's.
  Result<> add(const StoppedNode& node);
  /// kInvalidArgument if a label is misspelled or does not match its blob directory.
  Result<> check_labels(const std::vector<StoppedNode>& nodes, const ring::Ring& ring);
  Result<metadata::Shards> shards() const { return metadata::Shards::make(shards_); }
  /// From the readable replica that has applied most. None if there is no such replica.
  std::optional<Rows> read(kv::ShardId shard);

 private:
  void warn(const std::string& label, const Error& error);

  Listener& listener_;
  std::map<std::string, std::unique_ptr<kv::Store>> stores_;  // by label
  std::set<std::string> members_;                             // past and present
  std::set<std::string> warned_;
  std::string cluster_;
  std::uint16_t shards_ = 128;
};

}  // namespace kraken::offline
