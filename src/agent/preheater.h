#pragma once
// Downloads the images of this agent's preheat jobs, one blob at a time, and reports its progress (src/preheat).
// Threads: the loop of the scope that it is started in.

#include "src/agent/blobs.h"
#include "src/preheat/protocol.h"

namespace kraken::agent {

class Preheater {
 public:
  /// The references outlive it.
  Preheater(Cluster& cluster, const content::Store& store, Blobs& blobs, registry::Aliases& aliases,
            p2p::Scheduler& scheduler)
      : cluster_(cluster), store_(store), blobs_(blobs), aliases_(aliases), scheduler_(scheduler) {}

  /// `scope` stops before this is destroyed.
  void start(net::Scope& scope);
  /// A heartbeat response said that some agent has a job. Takes the heartbeat's name and address.
  void wake(std::string name, std::string address);

 private:
  struct Job {
    preheat::Assignment assignment;
    preheat::Progress progress;  // without `downloading`
    std::optional<Digest> downloading;
    bool is_withdrawn = false;
  };

  net::Task<> poll_loop();
  /// Returns the time until the next poll.
  net::Task<Duration> poll();
  net::Task<> download_loop();
  net::Task<> download(Job& job);
  /// Waits a while for all pulls, and as long as the job lasts for one of this blob that bypasses the cache.
  net::Task<> yield_to_pulls(const Job& job, Digest digest);

  Cluster& cluster_;
  const content::Store& store_;
  Blobs& blobs_;
  registry::Aliases& aliases_;
  p2p::Scheduler& scheduler_;
  std::string name_;
  std::string address_;
  std::vector<std::shared_ptr<Job>> jobs_;  // oldest first; only poll() changes the list
  net::Event poll_now_;
  net::Event assigned_;
};

}  // namespace kraken::agent
