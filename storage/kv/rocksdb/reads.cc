#include "storage/kv/rocksdb/reads.h"

#include <rocksdb/perf_level.h>

#include "src/base/integrity.h"
#include "src/base/metrics.h"
#include "storage/kv/rocksdb/internal.h"

namespace kraken::kv::rocks {
namespace {

/// Blocks, and tables that had to be opened, that this thread asked for and did not get. Only differences mean
/// something: a compaction reads past the cache.
thread_local std::int64_t missing = 0;

class BlockCounts final : public rocksdb::Statistics {
 public:
  BlockCounts() { set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers); }
  const char* Name() const override { return "KrakenBlockCounts"; }
  void recordTick(std::uint32_t ticker, std::uint64_t count) override {
    if (ticker == rocksdb::BLOCK_CACHE_MISS || ticker == rocksdb::NO_FILE_ERRORS) {
      missing += static_cast<std::int64_t>(count);
      if (ticker == rocksdb::BLOCK_CACHE_MISS) misses_.add(static_cast<double>(count));
    } else if (ticker == rocksdb::BLOCK_CACHE_ADD) {
      missing -= static_cast<std::int64_t>(count);
    }
  }
  std::uint64_t getTickerCount(std::uint32_t) const override { return 0; }
  void histogramData(std::uint32_t, rocksdb::HistogramData* const) const override {}
  void setTickerCount(std::uint32_t, std::uint64_t) override {}
  std::uint64_t getAndResetTickerCount(std::uint32_t) override { return 0; }
  void recordInHistogram(std::uint32_t, std::uint64_t) override {}
  bool HistEnabledForType(std::uint32_t) const override { return false; }

 private:
  metrics::Counter& misses_ =
      metrics::counter("kraken_metadata_cache_misses_total", "Blocks that were not in the metadata block cache");
};

metrics::Counter& damaged_reads() {
  static metrics::Counter& total =
      metrics::counter("kr_store_damaged_reads_total", "Metadata reads that found corrupt data on disk");
  return total;
}

Error read_error(const rocksdb::DB& db, const rocksdb::Status& status, std::string_view what) {
  Error error = error_of(status, what);
  if (error.code != Code::kCorrupt) return error;
  integrity_failures("metadata").add();
  damaged_reads().add();
  error.detail += fmt::format(
      ". The data on disk is corrupt. This node restores it from the other nodes automatically; if the error persists, "
      "stop the node, run `kraken repair --set-aside --data {}` and start it with --replace",
      db.GetName());
  return error;
}

/// [from, to) of a family, as an iterator that lives as long as its bounds.
class Range {
 public:
  Range(std::string_view from, std::string_view to) : lower_(slice(from)), upper_(slice(to)) {}
  std::unique_ptr<rocksdb::Iterator> open(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* handle,
                                          rocksdb::ReadOptions options) const {
    options.iterate_lower_bound = &lower_;
    if (!upper_.empty()) options.iterate_upper_bound = &upper_;
    return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options, handle));
  }

 private:
  const rocksdb::Slice lower_, upper_;
};

}  // namespace

void count_nothing() {
  thread_local const bool done = (rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable), true);
  static_cast<void>(done);
}

std::shared_ptr<rocksdb::Statistics> block_counts() {
  static const auto counts = std::make_shared<BlockCounts>();
  damaged_reads();  // served from the start
  return counts;
}

Result<std::optional<std::string>> get(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* handle, std::string_view key,
                                       const rocksdb::Snapshot* snapshot) {
  count_nothing();
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  rocksdb::PinnableSlice value;
  const rocksdb::Status status = db.Get(options, handle, slice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return std::unexpected(read_error(db, status, fmt::format("read of {}", handle->GetName())));
  return std::string(value.data(), value.size());
}

Result<> scan(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* handle, std::string_view from, std::string_view to,
              bool reverse, const rocksdb::Snapshot* snapshot, const View::Each& each) {
  if (!to.empty() && to <= from) return {};
  const std::int64_t missing_before = missing;
  const Range range(from, to);
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  const auto next = range.open(db, handle, options);
  for (reverse ? next->SeekToLast() : next->SeekToFirst(); next->Valid(); reverse ? next->Prev() : next->Next())
    if (!each(view(next->key()), view(next->value()))) break;
  rocksdb::Status status = next->status();
  if (status.ok() && missing == missing_before) return {};
  // Which table it was, only another kind of iterator says.
  if (status.ok()) status = walk(db, handle, from, to, reverse).status;
  if (status.ok()) status = rocksdb::Status::IOError("transient error reading a table");
  return std::unexpected(read_error(db, status, fmt::format("scan of {}", handle->GetName())));
}

Walk walk(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* handle, std::string_view from, std::string_view to,
          bool reverse) {
  const Range range(from, to);
  rocksdb::ReadOptions options;
  options.ignore_range_deletions = true;
  const auto next = range.open(db, handle, options);
  Walk walked;
  for (reverse ? next->SeekToLast() : next->SeekToFirst(); next->Valid(); reverse ? next->Prev() : next->Next())
    walked.last = next->key().ToString();
  walked.status = next->status();
  return walked;
}

}  // namespace kraken::kv::rocks
