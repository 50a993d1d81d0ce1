#pragma once
// Work that no request waits for: write-back, the tasks of replication, repair, retention and garbage collection.

#include <memory>
#include <mutex>

#include "src/node/backup/service.h"
#include "src/node/blobs/upkeep/evictor.h"
#include "src/node/blobs/upkeep/hash_scrubber.h"
#include "src/node/catalog/backends/backend_versions.h"
#include "src/node/jobs/scheduler.h"
#include "src/node/replication/comparison.h"
#include "src/node/replication/notifier.h"
#include "src/node/replication/pulls.h"
#include "src/node/storage.h"
#include "src/node/upkeep/backend_repair.h"
#include "src/node/upkeep/executor.h"
#include "src/node/upkeep/leftovers.h"
#include "src/node/upkeep/pin_keeper.h"
#include "src/node/upkeep/purge.h"
#include "src/node/upkeep/repair.h"
#include "src/node/upkeep/retention.h"
#include "src/node/upkeep/write_back.h"

namespace kraken::node {

class BackgroundJobs final : private ShardListener {
 public:
  BackgroundJobs(Runtime& runtime, ExternalServices& external, Metadata& metadata, Storage& storage)
      : runtime_(runtime), external_(external), metadata_(metadata), storage_(storage) {}
  Result<> open();
  void set_registry_names(std::vector<std::string> names);

  jobs::Leadership led_shards;
  std::unique_ptr<upkeep::PullNotes> pull_notes;
  std::unique_ptr<upkeep::PullRecord> pull_record;
  std::unique_ptr<jobs::Runner> runner;
  std::unique_ptr<jobs::Scheduler> scheduler;
  std::unique_ptr<upkeep::BackendRepair> backend_repair;
  std::unique_ptr<catalog::BackendVersions> versions;
  std::unique_ptr<upkeep::Purge> purge;
  std::unique_ptr<upkeep::WriteBack> write_back;
  std::unique_ptr<upkeep::Executor> executor;
  std::unique_ptr<replication::Comparison> comparison;
  std::unique_ptr<replication::Notifier> notifier;
  std::unique_ptr<replication::PullEvents> pull_events;
  std::unique_ptr<replication::Pulls> pulls;
  std::unique_ptr<upkeep::Repair> repair;
  std::unique_ptr<upkeep::PinKeeper> pins;
  std::unique_ptr<upkeep::CacheExpiry> cache_expiry;
  std::unique_ptr<upkeep::Leftovers> leftovers;
  std::unique_ptr<upkeep::Retention> retention;
  std::unique_ptr<blobs::Scrubber> scrubber;
  std::unique_ptr<blobs::HashScrubber> hash_scrubber;
  std::unique_ptr<blobs::Evictor> evictor;  // null without eviction
  std::unique_ptr<backup::Service> backup;

 private:
  void make_repair();
  replication::Sender sender() const;
  /// See upkeep::Options::on_failure.
  bool task_failed(kv::ShardId shard, const metadata::state::TaskRow& task);
  void make_backup();
  void add_schedules();
  net::Task<void> clean_up(jobs::Run& run, kv::ShardId shard) const;
  /// It does nothing on a node that joins a cluster or replaces another node.
  net::Task<void> set_new_cluster_defaults();
  net::Task<void> write_back_blob(Digest digest, std::string backend);
  net::Task<void> report_satisfied(kv::ShardId shard, std::uint64_t epoch);

  void leadership(kv::ShardId shard, bool leads) override { led_shards.set(shard, leads); }
  void tasks_added(kv::ShardId shard) override;
  void copy_lost(kv::ShardId shard, const Digest& digest) override { repair->recheck(shard, digest); }
  void ring_changed() override { repair->ring_changed(); }

  Runtime& runtime_;
  ExternalServices& external_;
  Metadata& metadata_;
  Storage& storage_;
  const config::NodeConfig& config_ = runtime_.config;
  replication::Replication& replication_ = *storage_.replication;
  net::Workers& workers_ = runtime_.workers;
  mutable std::mutex names_mutex_;
  std::vector<std::string> registry_names_ = config_.registry.names;  // guarded by names_mutex_
  net::WorkerScope scope_{workers_, runtime_.jobs_loop->executor()};
};

}  // namespace kraken::node
