// Images that share layers, are pushed, deleted and pushed again while their garbage is collected, and what must hold
// of them:
//
// 24 collection   whatever a repository's manifest names has a live record with a holder; a blob whose push was
// acknowledged has
//                 its record for hold and grace, unless the repository deletes it itself; what lost its last reference
//                 is left alone for a hold; and of what nothing names there is a task that looks at it
//
// No tag stands in these repositories: what a tag reaches is what its manifest names.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "src/node/metadata/client.h"
#include "tests/sim/whole/oracle.h"

namespace kraken::sim::whole {

/// Short enough that blobs go within a run; shorter than some pushes take, which then begin again.
inline constexpr Duration kSimHold = std::chrono::milliseconds(200);
inline constexpr Duration kSimGrace = std::chrono::milliseconds(300);

// What a client or a shard's leader does; `number` draws which image, which blob, which shard.
net::Task<void> push_shared(metadata::Client& client, size_t node, uint64_t number);
net::Task<void> delete_shared(metadata::Client& client, uint64_t number);
net::Task<void> delete_layer(metadata::Client& client, uint64_t number);
/// Runs the shard's due tasks of references and garbage.
net::Task<void> sweep_garbage(metadata::Client& client, uint64_t number);
/// `kraken gc run`, for one shard.
net::Task<void> run_garbage(metadata::Client& client, uint64_t number);

/// Looks at each committed entry behind `next`.
class Images final : public CommitListener {
 public:
  explicit Images(CommitListener& next) : next_(next) {}
  void committed(ShardId shard, Index index, const group::Envelope& envelope, const Answer& answer,
                 bool first) override;
  /// At the end, of a replica's rows: nothing is forgotten.
  void settle(const metadata::Shards& shards, ShardId shard, const kv::View& rows) const;

 private:
  struct Promise {
    Repository by;
    Duration held{};   // nothing condemns the blob until then
    Duration until{};  // nor does it go
  };
  using Manifest = std::pair<Repository, Digest>;
  void look(const metadata::state::Command& command, const metadata::state::Outcome& outcome);
  void changed(const Digest& digest, const metadata::state::Command& command, const metadata::state::Outcome& outcome);
  void note_refs(const Digest& digest, const metadata::state::Command& command,
                 const metadata::state::Outcome& outcome);
  void check(const Digest& digest) const;

  CommitListener& next_;
  std::map<Digest, metadata::BlobRow> records_;
  std::map<Manifest, std::set<Digest>> manifests_;
  std::map<Digest, std::set<Manifest>> needed_;
  std::map<metadata::PushId, Repository> pushes_;
  std::map<Digest, std::vector<Promise>> promises_;
  std::map<Digest, std::set<metadata::state::RefName>> refs_;
  std::map<Digest, Duration> left_alone_;  // until then, since nothing refers to it
};

}  // namespace kraken::sim::whole
