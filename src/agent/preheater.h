#pragma once
// Downloads the images of this agent's preheat jobs, one image at a time, has them unpacked if the job says so, and
// reports its progress (src/node/preheat). Threads: the loop of the scope of its workers.

#include <set>

#include "src/agent/blobs.h"
#include "src/agent/unpack_queue.h"
#include "src/api/messages/preheat.h"
#include "src/net/transfer_slots.h"
#include "src/net/workers.h"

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
  void add_workers(net::WorkerScope& scope);
  /// A heartbeat response said that some agent has a job. Takes the heartbeat's name and address.
  void wake(std::string name, std::string address);
  /// Has the tag's image unpacked outside any job, by a runtime with that API. Any loop.
  net::Task<> preload(QualifiedTag tag, std::string api) const;

 private:
  struct Job {
    preheat::Assignment assignment;
    preheat::Progress progress;  // without `downloading`
    std::set<Digest> downloading;
    bool is_withdrawn = false;
  };

  /// Reports the progress, and learns of jobs.
  net::Task<> poll();
  /// The oldest job that is ready and unfinished, or null.
  std::shared_ptr<Job> next_job() const;
  net::Task<> run_next_job();
  net::Task<> download(Job& job);
  net::Task<> download_blob(Job& job, const content::Permit& permit, Digest digest, std::uint64_t bytes);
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
  Duration poll_interval_ = std::chrono::seconds(1);
  net::TransferSlots slots_{3};  // as many layers as Docker and containerd pull at once
  net::Event poll_now_;
  net::Event assigned_;
};

}  // namespace kraken::agent
