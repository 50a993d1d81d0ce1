#pragma once
// Permissions between agents while no node responds. This agent keeps outage capabilities (p2p/capability.h) fresh for
// itself, and decides whether a peer's apply. Threads: any loop.

#include <deque>
#include <functional>
#include <map>
#include <mutex>

#include "src/agent/names/named_blobs.h"
#include "src/net/workers.h"

namespace kraken::agent {

class OutageAccess {
 public:
  OutageAccess(Cluster& cluster, const NamedBlobs& names) : cluster_(cluster), names_(names) {}

  /// Capabilities are kept for the repositories that were pulled last.
  void note_pull(const std::string& repository);
  /// "" if there is none.
  std::string capability(const std::string& repository);
  net::Task<bool> honours(std::string repository, Digest digest);
  /// The worker that renews the capabilities.
  net::Worker worker(std::function<PeerInfo()> self);

 private:
  net::Task<void> renew(PeerInfo self);
  net::Task<void> keep_fresh(PeerInfo self);

  Cluster& cluster_;
  const NamedBlobs& names_;
  std::mutex mutex_;
  std::deque<std::string> repositories_;             // newest first
  std::map<std::string, std::string> capabilities_;  // by repository; "" stands for all
  net::Event lacks_one_;
  bool is_retrying_ = false;  // on the worker's loop
};

}  // namespace kraken::agent
