#include "src/node/health/disk_watch.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "consensus/group/node.h"
#include "src/net/file_pool.h"
#include "src/node/metadata/client.h"
#include "storage/blob/store.h"

namespace kraken::health {
namespace {

constexpr double kSlowSyncSeconds = 0.5;
constexpr int kSlowChecksMin = 2;

/// Without the ballast, which is free space that the node has set aside.
std::uint64_t metadata_bytes(const std::filesystem::path& directory) {
  std::uint64_t bytes = 0;
  std::error_code ec;
  for (std::filesystem::recursive_directory_iterator at(directory, ec), end; !ec && at != end; at.increment(ec)) {
    struct stat entry{};
    if (at->path().filename() != "BALLAST" && ::stat(at->path().c_str(), &entry) == 0)
      bytes += static_cast<std::uint64_t>(entry.st_size);
  }
  return bytes;
}

}  // namespace

metrics::Distribution log_syncs() { return metrics::distribution_of("kr_raft_log_sync_seconds"); }

net::Task<void> DiskWatch::check_syncs(const StatusDeps& deps) {
  const metrics::Distribution before = std::exchange(syncs_, log_syncs());
  if (syncs_.count > before.count) {
    const double mean = (syncs_.sum - before.sum) / static_cast<double>(syncs_.count - before.count);
    slow_checks_ = mean > kSlowSyncSeconds ? slow_checks_ + 1 : 0;
    const std::scoped_lock lock(mutex_);
    slow_sync_seconds_ = slow_checks_ >= kSlowChecksMin ? std::optional(mean) : std::nullopt;
  }
  if (slow_checks_ == 0) co_return Result<>();
  // An idle node does not sync, so a suspect disk gets an empty write that confirms or clears the suspicion.
  const auto shards = deps.groups->status();
  const auto local =
      std::ranges::find_if(shards, [](const auto& one) { return one.local && one.shard != group::kSystemShard; });
  if (local != shards.end()) KR_CO_CHECK(co_await deps.metadata->tick(local->shard));
  co_return Result<>();
}

net::Task<void> DiskWatch::check_usage(const StatusDeps& deps) {
  constexpr unsigned kPrefixesPerJob = 0x400;  // so that a large store neither holds a thread nor delays a stop
  std::map<std::string, std::uint64_t> used;
  const auto add_blob = [&total = used["blobs"]](const Digest&, std::uint64_t bytes) {
    total += bytes;
    return true;
  };
  for (unsigned first = 0; first <= 0xffff; first += kPrefixesPerJob) {
    const auto count = [&]() -> Result<> {
      KR_CHECK(deps.files->list(static_cast<std::uint16_t>(first),
                                static_cast<std::uint16_t>(first + kPrefixesPerJob - 1), add_blob));
      if (first == 0) used["metadata"] = metadata_bytes(deps.metadata_path);
      return {};
    };
    if (!deps.is_listening()) co_return Result<>();
    KR_CO_CHECK(co_await deps.pool->run(count));
  }
  const std::scoped_lock lock(mutex_);
  used_bytes_ = std::move(used);
  co_return Result<>();
}

std::optional<double> DiskWatch::slow_sync_seconds() const {
  const std::scoped_lock lock(mutex_);
  return slow_sync_seconds_;
}

std::optional<std::uint64_t> DiskWatch::used_bytes(const std::string& store) const {
  const std::scoped_lock lock(mutex_);
  const auto found = used_bytes_.find(store);
  return found == used_bytes_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace kraken::health
