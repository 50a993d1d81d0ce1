#pragma once
// Which nodes and repositories have a blob, and making this node or a repository one of them. Threads: any loop.

#include "src/node/blobs/receiving/swarm_copies.h"

namespace kraken::blobs {

class Placement : public Component {
 public:
  Placement(Resources& resources, Replicas& replicas, SwarmCopies& copies)
      : Component(resources), replicas_(replicas), copies_(copies) {}

  /// What a copy task has to do.
  struct State {
    bool exists = true;                // false: no record
    std::vector<std::string> missing;  // owners that no holder's label names
    std::size_t holders = 0;
  };
  net::Task<State> of(Digest digest);
  /// Whether an upload is needless: the record exists, and a write quorum of its holders has the file. Renews the
  /// record. With `in`, that repository must be able to read the blob.
  net::Task<bool> present(Digest digest, std::optional<Repository> in = std::nullopt);
  /// The repository takes it, without a byte. False: there is nothing to take, or `from` has deleted it.
  net::Task<bool> mount(Repository repository, Digest digest, std::optional<Repository> from);
  /// Makes this store a holder that has the file: fetched where it is missing, then entered where the record lacks it.
  /// kNotFound: no record. kPending: it takes longer than `fetch_wait`, and goes on.
  net::Task<void> ensure_local(Digest digest);
  /// `ensure_local` on any node.
  net::Task<void> ensure_on(const std::string& label, Digest digest) {
    return label == options_.self ? ensure_local(digest) : peers_.command(label, api::kBetweenNodes.fetch({digest}));
  }

 private:
  Replicas& replicas_;
  SwarmCopies& copies_;
};

}  // namespace kraken::blobs
