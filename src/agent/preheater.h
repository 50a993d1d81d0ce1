#pragma once
// Downloads the images of this agent's preheat jobs, one blob at a time, has them unpacked if the job says so, and
// reports its progress (src/node/preheat). Threads: the loop of the scope that it is started in.

#include "src/agent/blobs.h"
#include "src/agent/unpack_queue.h"
#include "src/api/messages/preheat.h"

namespace kraken::agent {

class Preheater {
 public:
  /// The references outlive it.
  Preheater(Cluster& cluster, const content::Store& store, Blobs& blobs, registry::Aliases& aliases,
            p2p::Scheduler& scheduler, UnpackQueue& unpack_queue)
      : cluster_(cluster),
        store_(store),
        blobs_(blobs),
        aliases_(aliases),
        scheduler_(scheduler),
        unpack_queue_(unpack_queue) {}

  /// `scope` stops before this is destroyed.
  void start(net::Scope& scope);
  /// A heartbeat response said that some agent has a job. Takes the heartbeat's name and address.
  void wake(std::string name, std::string address);
  /// Has the tag's image unpacked outside any job, by a runtime with that API. Any loop.
  net::Task<> preload(QualifiedTag tag, std::string api) const;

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
  net::Task<> unpack_job(const Job& job) const;
  net::Task<unpack::Task> unpack_task(Repository repository, Digest digest) const;
  /// Waits a while for all pulls, and as long as the job lasts for one of this blob that bypasses the cache.
  net::Task<> yield_to_pulls(const Job& job, Digest digest);

  Cluster& cluster_;
  const content::Store& store_;
  Blobs& blobs_;
  registry::Aliases& aliases_;
  p2p::Scheduler& scheduler_;
  UnpackQueue& unpack_queue_;
  std::string name_;
  std::string address_;
  std::vector<std::shared_ptr<Job>> jobs_;  // oldest first; only poll() changes the list
  net::Event poll_now_;
  net::Event assigned_;
};

}  // namespace kraken::agent
