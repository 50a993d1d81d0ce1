#include "storage/kv/rocksdb/open.h"

#include <sys/resource.h>
#include <unistd.h>

#include <vector>

#include <rocksdb/cache.h>
#include <rocksdb/file_checksum.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <rocksdb/write_buffer_manager.h>

#include "src/base/assert.h"
#include "src/base/fatal.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/private_folder.h"
#include "storage/kv/rocksdb/damage.h"
#include "storage/kv/rocksdb/failed_exits.h"
#include "storage/kv/rocksdb/insert_hints.h"
#include "storage/kv/rocksdb/internal.h"
#include "storage/kv/rocksdb/log_space.h"
#include "storage/kv/rocksdb/reads.h"
#include "storage/kv/rocksdb/table_scrubber.h"
#include "storage/kv/rocksdb/tables.h"
#include "storage/kv/rocksdb/wal_check.h"

namespace kraken::kv {
namespace rocks {

Error error_of(const rocksdb::Status& status, std::string_view what) {
  const Code code = status.IsCorruption()    ? Code::kCorrupt
                    : status.IsNoSpace()     ? Code::kDiskFull
                    : status.IsNotSupported() ? Code::kUnsupported
                                              : Code::kIo;
  return Error{code, fmt::format("{}: {}", what, status.ToString())};
}

void die(const rocksdb::Status& status, std::string_view what) {
  const std::string_view advice =
      status.IsNoSpace() ? "The disk is full; free some space and restart the node"
                         : "Exiting because the outcome of the write is unknown; a restart recovers from the data on disk. If "
                           "this recurs, check the disk (dmesg, smartctl)";
  end_process("store.failed", fmt::format("what=\"{}\" cause=\"{}\" {}", what, status.ToString(), advice));
}

std::string repair_advice(const std::filesystem::path& folder) {
  return fmt::format("Refusing to start, because acknowledged writes would be missing. To restore this node from the others, move "
                     "its directory aside with `kraken repair --set-aside --data {}`, then start the node with --replace", folder.string());
}

namespace {

enum class Hints : bool { kOff, kOn };

rocksdb::ColumnFamilyOptions family_options(Family family, const std::shared_ptr<rocksdb::Cache>& cache, Hints hints) {
  rocksdb::ColumnFamilyOptions options;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;
  table.format_version = 5;
  options.compression = rocksdb::kNoCompression;
  options.arena_block_size = 64 << 10;
  if (family == Family::kRaft) {
    // Written once, read after a restart or by a slow follower, then dropped by range.
    if (hints == Hints::kOn) options.memtable_insert_with_hint_prefix_extractor = insert_hints();
    options.write_buffer_size = 8 << 20;
    options.max_write_buffer_number = 4;
    // Late: by then most of what was flushed has left the log.
    options.level0_file_num_compaction_trigger = 12;
    options.level0_slowdown_writes_trigger = 40;
    options.level0_stop_writes_trigger = 80;
  } else {
    options.write_buffer_size = 2 << 20;
    options.max_write_buffer_number = 3;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10, false));
    // Every read looks into the memtable and the few newest tables, and mostly finds nothing there.
    options.memtable_whole_key_filtering = true;
    options.memtable_prefix_bloom_size_ratio = 0.02;
    table.pin_l0_filter_and_index_blocks_in_cache = true;
    // A miss reads 4 KB of a table's filter and index, instead of all of them.
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    options.compression_per_level = {rocksdb::kNoCompression, rocksdb::kLZ4Compression};
    // Scans pass over erased rows until a compaction drops them, and after a large delete nothing else may cause one.
    constexpr std::size_t kErasedInARow = 50'000;
    options.table_properties_collector_factories.push_back(rocksdb::NewCompactOnDeletionCollectorFactory(2 * kErasedInARow, kErasedInARow));
  }
  options.target_file_size_base = 16 << 20;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

class Listener final : public rocksdb::EventListener {
 public:
  explicit Listener(std::shared_ptr<Damage> damage) : damage_(std::move(damage)) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    using Reason = rocksdb::BackgroundErrorReason;
    if (reason == Reason::kCompaction && damage_->met_by_compaction(*status)) {
      *status = rocksdb::Status::OK();  // nothing is lost by a compaction that did not happen; it is tried again
      return;
    }
    const std::string_view what = reason == Reason::kFlush || reason == Reason::kFlushNoWAL ? "flush"
                                  : reason == Reason::kCompaction                           ? "compaction"
                                  : reason == Reason::kWriteCallback || reason == Reason::kMemTable
                                      ? "write of the log"
                                      : "write of MANIFEST";
    die(*status, what);
  }

 private:
  const std::shared_ptr<Damage> damage_;
};

/// Closes the database when the last view of it goes.
struct Database {
  std::unique_ptr<rocksdb::DB> db;
  Handles handles{};
  std::shared_ptr<Damage> damage;
  rocksdb::ColumnFamilyHandle* unused = nullptr;  // RocksDB's own "default"
  std::unique_ptr<FailedExits> failed_exits;      // null where it is open for reading alone

  std::unique_ptr<TableScrubber> scrubber;

  /// What a read gave, with damage taken note of.
  template <class T>
  Result<T> noted(Family family, Result<T> read) const {
    if (!read && (read.error().code == Code::kCorrupt || read.error().code == Code::kIo)) damage->met(family);
    return read;
  }

  ~Database() {
    if (!db) return;
    scrubber.reset();
    for (rocksdb::ColumnFamilyHandle* handle : handles) db->DestroyColumnFamilyHandle(handle);
    db->DestroyColumnFamilyHandle(unused);
    const rocksdb::Status status = db->Close();
    if (!status.ok()) log::warn("store.close", "status=\"{}\"", status.ToString());
    if (status.ok() && failed_exits) failed_exits->clear();
  }
};

class Snapshot final : public View {
 public:
  explicit Snapshot(std::shared_ptr<Database> database)
      : database_(std::move(database)), dropped_(database_->damage->dropped()), snapshot_(database_->db->GetSnapshot()) {}
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;
  ~Snapshot() override { database_->db->ReleaseSnapshot(snapshot_); }

  Result<std::optional<std::string>> get(Family family, std::string_view key) const override {
    return whole(database_->noted(family, rocks::get(*database_->db, database_->handles[raw(family)], key, snapshot_)));
  }
  Result<> scan(Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    return whole(database_->noted(family, rocks::scan(*database_->db, database_->handles[raw(family)], from, to, reverse, snapshot_, each)));
  }

 private:
  template <class T>
  Result<T> whole(Result<T> read) const {
    if (database_->damage->dropped() == dropped_) return read;
    return fail(Code::kUnavailable, "a corrupt table was removed during the read; try again");
  }

  std::shared_ptr<Database> database_;
  const std::uint64_t dropped_;
  const rocksdb::Snapshot* snapshot_;
};

class RocksStore final : public Store {
 public:
  RocksStore(std::shared_ptr<Database> database, std::filesystem::path folder, bool read_only)
      : database_(std::move(database)), folder_(std::move(folder)), read_only_(read_only) {}

  Result<std::optional<std::string>> get(Family family, std::string_view key) const override {
    return database_->noted(family, rocks::get(*database_->db, database_->handles[raw(family)], key, nullptr));
  }
  Result<> scan(Family family, std::string_view from, std::string_view to, bool reverse,
                const Each& each) const override {
    return database_->noted(family, rocks::scan(*database_->db, database_->handles[raw(family)], from, to, reverse, nullptr, each));
  }

  Result<> write(const Batch& batch, Durability durability) override {
    if (read_only_) return fail(Code::kUnsupported, "{} is open read-only", folder_.string());
    rocksdb::WriteBatch writes(batch.bytes() + batch.operations().size() * 16 + 64);
    for (const Batch::Operation& operation : batch.operations()) add(operation, writes);
    count_nothing();
    rocksdb::WriteOptions options;
    options.sync = durability == Durability::kSynced;
    const std::shared_lock writing(database_->damage->writes());
    const rocksdb::Status status = database_->db->Write(options, &writes);
    if (!status.ok()) die(status, "write");
    batches_.fetch_add(1, std::memory_order_relaxed);
    bytes_.fetch_add(batch.bytes(), std::memory_order_relaxed);
    if (options.sync) syncs_.fetch_add(1, std::memory_order_relaxed);
    return {};
  }

  std::unique_ptr<View> snapshot() const override { return std::make_unique<Snapshot>(database_); }

  Result<std::unique_ptr<ShardImport>> begin_import(ShardId shard) override {
    if (read_only_) return fail(Code::kUnsupported, "{} is open read-only", folder_.string());
    return rocks::begin_import(*database_->db, database_->handles, shard, folder_ / "import", *database_->damage,
                               [this](const Batch& batch) { return write(batch, Durability::kSynced); });
  }

  bool damaged() const override { return database_->damage->any(); }
  std::optional<Gap> find_gap() override { return database_->damage->find(); }
  Result<> drop_table(const Gap& gap) override { return database_->damage->drop(gap); }

  Result<> flush() override {
    if (read_only_) return {};
    std::vector<rocksdb::ColumnFamilyHandle*> all(database_->handles.begin(), database_->handles.end());
    const rocksdb::Status status = with_retries([&] { return database_->db->Flush(rocksdb::FlushOptions(), all); });
    if (!status.ok()) return std::unexpected(error_of(status, "flush"));
    return {};
  }

  std::vector<Table> tables() const override {
    std::vector<rocksdb::LiveFileMetaData> files;
    database_->db->GetLiveFilesMetaData(&files);
    std::ranges::sort(files, {}, &rocksdb::LiveFileMetaData::file_number);
    rocksdb::TablePropertiesCollection properties;  // lacks the tables that cannot be read
    for (rocksdb::ColumnFamilyHandle* handle : database_->handles) database_->db->GetPropertiesOfAllTables(handle, &properties).PermitUncheckedError();
    std::vector<Table> result;
    for (const rocksdb::LiveFileMetaData& live : files) {
      Table table{.file = live.relative_filename, .bytes = live.size, .family = live.column_family_name, .level = live.level};
      if (const auto found = properties.find(live.db_path + live.name); found != properties.end()) {
        table.entries = found->second->num_entries;
        table.deletions = found->second->num_deletions;
      }
      result.push_back(std::move(table));
    }
    return result;
  }

  Result<> checkpoint(const std::filesystem::path& target) override { return rocks::checkpoint(*database_->db, target); }

  Statistics statistics() const override {
    return {.syncs = syncs_.load(std::memory_order_relaxed),
            .batches = batches_.load(std::memory_order_relaxed),
            .bytes_written = bytes_.load(std::memory_order_relaxed)};
  }

 private:
  void add(const Batch::Operation& operation, rocksdb::WriteBatch& writes) const {
    rocksdb::ColumnFamilyHandle* handle = database_->handles[raw(operation.family)];
    rocksdb::Status status;
    switch (operation.kind) {
      case Batch::Kind::kPut:
        status = writes.Put(handle, slice(operation.key), slice(operation.value));
        break;
      case Batch::Kind::kErase:
        status = writes.Delete(handle, slice(operation.key));
        break;
      case Batch::Kind::kEraseRange:
        status = erase_range(operation, writes);
        break;
    }
    KR_ASSERT(status.ok());
  }

  rocksdb::Status erase_range(const Batch::Operation& operation, rocksdb::WriteBatch& writes) const {
    rocksdb::ColumnFamilyHandle* handle = database_->handles[raw(operation.family)];
    std::string from = operation.key;
    const std::string to = operation.value.empty() ? kEndOfFamily : operation.value;
    if (from < to && operation.family == Family::kRaft && has_insert_hint(from)) {
      const rocksdb::Status status = writes.Delete(handle, from);
      if (!status.ok()) return status;
      from += '\0';  // the next key there can be, and one without a hint
    }
    return from < to ? writes.DeleteRange(handle, from, to) : rocksdb::Status::OK();
  }

  std::shared_ptr<Database> database_;
  std::filesystem::path folder_;
  bool read_only_;
  std::atomic<std::uint64_t> syncs_{0}, batches_{0}, bytes_{0};
};

rocksdb::DBOptions database_options(const RocksOptions& wanted) {
  rocksdb::DBOptions options;
  options.env = env_with_log_space();
  options.statistics = block_counts();
  options.create_if_missing = !wanted.read_only;
  options.create_missing_column_families = !wanted.read_only;
  // Refuse a damaged log instead of serving what stands before the damage (consensus §2.5).
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  if (wanted.read_only && wanted.skip_corrupt_records) options.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
  options.track_and_verify_wals_in_manifest = true;
  options.paranoid_checks = true;
  // Of whole table files, in MANIFEST: what check_tables compares.
  options.file_checksum_gen_factory = rocksdb::GetFileChecksumGenCrc32cFactory();
  // A failed sync is never repeated: the kernel may have dropped the pages and report success.
  options.max_bgerror_resume_count = 0;
  options.recycle_log_file_num = 0;
  options.enable_pipelined_write = false;
  options.unordered_write = false;
  options.max_total_wal_size = wanted.wal_bytes_max;
  // A thread that purges files, which RocksDB's check of tables asserts to be there, and a read-only store has none.
  options.avoid_unnecessary_blocking_io = !wanted.read_only;
  options.bytes_per_sync = 1 << 20;
  options.max_background_jobs = 2;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  options.max_open_files = static_cast<int>(std::clamp<rlim_t>(files.rlim_cur / 8, 512, 16'384));
  options.skip_stats_update_on_db_open = true;
  options.allow_concurrent_memtable_write = false;  // as insert_hints.h asks
  options.enable_write_thread_adaptive_yield = false;  // two writers, and cores that others need
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  options.max_log_file_size = 1 << 20;
  options.keep_log_file_num = 4;
  return options;
}

/// The logs, MANIFEST and CURRENT, before RocksDB touches them; what the last crash left behind the last record is cut off.
Result<> prepare_logs(const std::filesystem::path& folder, bool read_only) {
  KR_TRY(const std::vector<LogTail> tails, check_wals(folder));
  for (const LogTail& tail : tails) {
    if (read_only) break;
    if (tail.torn) log::warn("store.torn_tail", "file={} keeps={} bytes: the last write was incomplete", tail.path.string(), tail.valid_bytes);
    KR_CHECK(cut(tail));
  }
  return {};
}

/// The first table file that does not read, for damage that RocksDB met while it read MANIFEST, which it then names. Empty if all do.
std::string damaged_table(const std::filesystem::path& folder) {
  for (const Table& table : read_tables(folder).value_or(std::vector<Table>()))
    if (table.damage) return fmt::format("{} is corrupt: {}", (folder / table.file).string(), *table.damage);
  return {};
}

Error open_error(const rocksdb::Status& status, const std::filesystem::path& folder) {
  if (status.IsIOError() && status.ToString().find("/LOCK: ") != std::string::npos)
    return {Code::kConflict, fmt::format("{} is in use by another process; stop it first, or open it read-only", folder.string())};
  Error error = error_of(status, fmt::format("open {}", folder.string()));
  // A file that MANIFEST names and that is not there is damage too.
  const bool missing = (status.IsIOError() || status.IsCorruption()) && status.ToString().find("No such file") != std::string::npos;
  if (missing) {
    error.code = Code::kCorrupt;
    // RocksDB tries a table's older name last.
    for (std::size_t at = 0; (at = error.detail.find(".ldb", at)) != std::string::npos;) error.detail.replace(at, 4, ".sst");
  }
  if (error.code != Code::kCorrupt) return error;
  if (const std::string table = missing ? "" : damaged_table(folder); !table.empty()) error.detail = table;
  error.detail += ". " + repair_advice(folder);
  return error;
}

/// Every table file against the checksum that MANIFEST has of it.
Result<> check_tables(rocksdb::DB& db, const std::filesystem::path& folder) {
  const rocksdb::Status status = db.VerifyFileChecksums(rocksdb::ReadOptions());
  if (status.ok()) return {};
  Error error = error_of(status, "a table file is corrupt");
  error.code = Code::kCorrupt;
  error.detail += ". " + repair_advice(folder);
  return std::unexpected(std::move(error));
}

Result<std::shared_ptr<Database>> open_database(const std::filesystem::path& folder, const RocksOptions& options, Hints hints) {
  rocksdb::DBOptions database = database_options(options);
  const auto cache = rocksdb::NewLRUCache(options.block_cache_bytes, 4);
  database.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(options.write_buffers_bytes);
  const auto damage = std::make_shared<Damage>();
  database.listeners.push_back(std::make_shared<Listener>(damage));
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  families.emplace_back(rocksdb::kDefaultColumnFamilyName, rocksdb::ColumnFamilyOptions());
  for (std::size_t i = 0; i < kFamilies; ++i)
    families.emplace_back(std::string(kFamilyNames[i]), family_options(family_at(i), cache, hints));

  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* raw_database = nullptr;
  const rocksdb::Status status =
      options.read_only ? rocksdb::DB::OpenForReadOnly(database, folder.string(), families, &handles, &raw_database)
                        : rocksdb::DB::Open(database, folder.string(), families, &handles, &raw_database);
  if (!status.ok()) {
    Error error = open_error(status, folder);
    // A disk that fails at start is one that fails: it counts as an exit in the row.
    if (error.code == Code::kIo && !options.read_only) die(status, fmt::format("open {}", folder.string()));
    return std::unexpected(std::move(error));
  }
  auto opened = std::make_shared<Database>();
  opened->db.reset(raw_database);
  opened->unused = handles[0];
  for (std::size_t i = 0; i < kFamilies; ++i) opened->handles[i] = handles[i + 1];
  opened->damage = damage;
  damage->attach(*opened->db, opened->handles);
  return opened;
}

}  // namespace
}  // namespace rocks

Result<std::unique_ptr<Store>> open_rocksdb(const std::filesystem::path& folder, const RocksOptions& options) {
  std::unique_ptr<FailedExits> failed_exits;
  if (!options.read_only) {
    KR_CHECK(file::make_private_folder(folder));
    KR_CHECK(check_failed_exits(folder));
  }
  if (options.check_wal) KR_CHECK(rocks::prepare_logs(folder, options.read_only));
  if (!options.read_only) {
    std::error_code ec;
    std::filesystem::remove_all(folder / "import", ec);  // of an import that did not come to its end
    KR_TRY(failed_exits, FailedExits::open(folder));
    // What its logs have is in tables then.
    if (std::filesystem::exists(folder / "CURRENT", ec) && !rocks::had_insert_hints(folder))
      KR_CHECK(rocks::open_database(folder, options, rocks::Hints::kOff));
  }
  KR_TRY(auto opened, rocks::open_database(folder, options, options.read_only ? rocks::Hints::kOff : rocks::Hints::kOn));
  if (options.check_tables && !options.read_only) {
    std::uint64_t bytes = 0;
    opened->db->GetAggregatedIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    if (bytes <= options.checked_at_open_max) KR_CHECK(rocks::check_tables(*opened->db, folder));
    opened->scrubber = std::make_unique<rocks::TableScrubber>(*opened->db, *opened->damage, options.scrub_pause);
  }
  opened->failed_exits = std::move(failed_exits);
  return std::make_unique<rocks::RocksStore>(std::move(opened), folder, options.read_only);
}

Result<> check_rocksdb(const std::filesystem::path& folder) {
  KR_CHECK(check_failed_exits(folder));
  KR_CHECK(rocks::prepare_logs(folder, true));
  KR_TRY(const auto opened, rocks::open_database(folder, {.read_only = true}, rocks::Hints::kOff));
  return rocks::check_tables(*opened->db, folder);
}

}  // namespace kraken::kv
