#pragma once
// This node's copies of blobs that another owner is fetching from a backend. They come from the blob's swarm, so the
// fetching node sends each byte only once. If it fails, this node continues the fetch from its copy's end.
// Threads: any loop.

#include "src/node/blobs/receiving/uploads.h"

namespace kraken::blobs {

class SwarmCopies : public Component {
 public:
  SwarmCopies(Resources& resources, Replicas& replicas, Uploads& uploads)
      : Component(resources), replicas_(replicas), uploads_(uploads) {}

  /// See api::BetweenNodes::copy.
  net::Task<void> copy_here(std::string name, Digest digest, std::string transfer);
  bool has(const Digest& digest) const { return find(digest) != nullptr; }
  /// Stops the copy, and returns its upload. Null: there is none.
  net::Task<std::shared_ptr<Session>> take_over(Digest digest);

 private:
  struct Copy {
    std::atomic<MonotonicTime> polled_at{system_clock().monotonic()};
    std::atomic<bool> is_claimed{false};  // whoever sets it owns the session once the copy has ended
    net::Latch ended{1};
    // Others read these once it has ended.
    Result<> result;
    std::shared_ptr<Session> session;
    std::unique_ptr<SwarmReader> reader;
  };
  std::shared_ptr<Copy> find(const Digest& digest) const;
  net::Task<void> run(std::string name, Digest digest, std::shared_ptr<Copy> copy);
  net::Task<void> receive(std::string name, Digest digest, Copy& copy);

  Replicas& replicas_;
  Uploads& uploads_;
  mutable std::mutex mutex_;
  std::map<Digest, std::shared_ptr<Copy>> copies_;  // guarded by mutex_; each takes an upload slot
};

}  // namespace kraken::blobs
