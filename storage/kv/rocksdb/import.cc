#include <algorithm>
#include <map>

#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>

#include "src/base/file.h"
#include "src/base/log.h"
#include "storage/kv/keys.h"
#include "storage/kv/rocksdb/damage.h"
#include "storage/kv/rocksdb/internal.h"

namespace kraken::kv::rocks {
namespace {

constexpr std::size_t kBatchBytesMax = std::size_t{256} << 20;

/// One sorted table per family, each beginning with a range tombstone over the shard, ingested in one step. A table's
/// puts survive its own tombstone: ingestion gives both one sequence number, and a tombstone covers smaller ones only.
/// Rows are held in memory until they are worth that.
class Import final : public ShardImport {
 public:
  Import(rocksdb::DB& db, const Handles& handles, ShardId shard, std::filesystem::path folder, Damage& damage,
         WriteSynced write)
      : db_(db), handles_(handles), shard_(shard), folder_(std::move(folder)), damage_(damage), write_(std::move(write)) {}
  Import(const Import&) = delete;
  Import& operator=(const Import&) = delete;
  ~Import() override {
    writers_ = {};
    std::error_code ec;
    std::filesystem::remove_all(folder_, ec);
  }

  Result<> add(Family family, std::string_view key, std::string_view value) override {
    if (family == Family::kRaft || raw(family) >= kFamilies)
      return fail(Code::kInvalidArgument, "import: column family {} cannot be imported", raw(family));
    if (shard_of_key(key) != shard_) return fail(Code::kInvalidArgument, "import: a key belongs to another shard");
    if (family < family_ || (family == family_ && !last_.empty() && key <= last_))
      return fail(Code::kInvalidArgument, "import: keys are not in order");
    family_ = family;
    last_ = key;
    if (has_tables_) return put(family, key, value);
    held_.put(family, std::string(key), std::string(value));
    return held_.bytes() < kIngestedBytesMin ? Result<>() : begin_tables();
  }

  Result<> commit(const Batch& raft) override {
    if (!has_tables_) return write(std::move(held_), raft);
    if (raft.operations().empty()) return ingest(raft);
    KR_CHECK(open(Family::kRaft));
    std::map<std::string_view, std::string_view> puts;
    rocksdb::SstFileWriter& table = *writers_[raw(Family::kRaft)];
    for (const Batch::Operation& operation : raft.operations()) {
      if (operation.kind == Batch::Kind::kPut) {
        puts.insert_or_assign(operation.key, operation.value);
        continue;
      }
      const rocksdb::Status status = table.DeleteRange(operation.key, operation.value);
      if (!status.ok()) return std::unexpected(error_of(status, "import"));
    }
    for (const auto& [key, value] : puts) {
      const rocksdb::Status status = table.Put(slice(key), slice(value));
      if (!status.ok()) return std::unexpected(error_of(status, "import"));
    }
    return ingest(raft);
  }

 private:
  std::filesystem::path path_of(Family family) const { return folder_ / fmt::format("{}.sst", name(family)); }

  Result<> begin_tables() {
    std::error_code ec;
    std::filesystem::remove_all(folder_, ec);
    KR_CHECK(file::make_folders(folder_));
    const std::string from = shard_prefix(shard_);
    for (std::size_t i = 1; i < kFamilies; ++i) {
      KR_CHECK(open(family_at(i)));
      const rocksdb::Status status = writers_[i]->DeleteRange(from, after_prefix(from));
      if (!status.ok()) return std::unexpected(error_of(status, "import"));
    }
    has_tables_ = true;
    for (const Batch::Operation& row : held_.take()) KR_CHECK(put(row.family, row.key, row.value));
    return {};
  }

  Result<> put(Family family, std::string_view key, std::string_view value) {
    const rocksdb::Status status = writers_[raw(family)]->Put(slice(key), slice(value));
    if (!status.ok()) return std::unexpected(error_of(status, "import"));
    return {};
  }

  Result<> open(Family family) {
    rocksdb::Options options = db_.GetOptions(handles_[raw(family)]);
    auto& writer = writers_[raw(family)];
    writer = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(), options, handles_[raw(family)]);
    const rocksdb::Status status = writer->Open(path_of(family).string());
    if (!status.ok()) return std::unexpected(error_of(status, "import"));
    return {};
  }

  Result<> ingest(const Batch& raft) {
    std::vector<rocksdb::IngestExternalFileArg> tables;
    // A table without rows cannot be.
    for (std::size_t i = raft.operations().empty() ? 1 : 0; i < kFamilies; ++i) {
      const rocksdb::Status status = writers_[i]->Finish();
      if (!status.ok()) return std::unexpected(error_of(status, "import"));
      rocksdb::IngestExternalFileArg table;
      table.column_family = handles_[i];
      table.external_files = {path_of(family_at(i)).string()};
      table.options.move_files = true;
      table.options.write_global_seqno = false;
      tables.push_back(std::move(table));
    }
    KR_CHECK(file::sync_folder(folder_));
    const std::unique_lock none_goes(damage_.tables(), std::try_to_lock);
    if (!none_goes) return fail(Code::kUnavailable, "import: a corrupt table is being removed");
    std::shared_lock writing(damage_.writes());
    // An ingest can overtake the flush that it depends on.
    const rocksdb::Status status = with_retries([&] { return db_.IngestExternalFiles(tables); });
    if (status.IsTryAgain()) return fail(Code::kUnavailable, "import: the store is busy");
    // Where the tables belong, RocksDB finds out by reading those that are there, and changes nothing if it cannot.
    if (status.IsCorruption()) {
      for (std::size_t i = 0; i < kFamilies; ++i) damage_.met(family_at(i));
      writing.unlock();  // a batch takes it again
      KR_TRY(Batch rows, read_tables(status));
      return write(std::move(rows), raft);
    }
    if (!status.ok()) die(status, "ingest of a snapshot");
    return {};
  }

  /// For a store that cannot be read where the tables belong. Beyond the limit of a batch, `why` is the error.
  Result<Batch> read_tables(const rocksdb::Status& why) const {
    Batch batch;
    for (std::size_t i = 1; i < kFamilies; ++i) {
      rocksdb::SstFileReader table(db_.GetOptions(handles_[i]));
      const rocksdb::Status opened = table.Open(path_of(family_at(i)).string());
      if (!opened.ok()) return std::unexpected(error_of(opened, "import"));
      const std::unique_ptr<rocksdb::Iterator> rows(table.NewIterator({}));
      for (rows->SeekToFirst(); rows->Valid() && batch.bytes() < kBatchBytesMax; rows->Next())
        batch.put(family_at(i), rows->key().ToString(), rows->value().ToString());
      if (!rows->status().ok()) return std::unexpected(error_of(rows->status(), "import"));
      if (batch.bytes() >= kBatchBytesMax) return std::unexpected(error_of(why, "import"));
    }
    return batch;
  }

  /// Replaces the shard by one batch.
  Result<> write(Batch rows, const Batch& raft) const {
    Batch batch;
    const std::string from = shard_prefix(shard_);
    for (std::size_t i = 1; i < kFamilies; ++i) batch.erase_range(family_at(i), from, after_prefix(from));
    for (const Batch::Operation& operation : raft.operations())
      if (operation.kind != Batch::Kind::kPut) batch.erase_range(Family::kRaft, operation.key, operation.value);
    for (const Batch::Operation& operation : raft.operations())
      if (operation.kind == Batch::Kind::kPut) batch.put(Family::kRaft, operation.key, operation.value);
    batch.append(std::move(rows));
    return write_(batch);
  }

  rocksdb::DB& db_;
  const Handles& handles_;
  ShardId shard_;
  std::filesystem::path folder_;
  Damage& damage_;
  const WriteSynced write_;
  Batch held_;  // the rows, until there are tables
  bool has_tables_ = false;
  std::array<std::unique_ptr<rocksdb::SstFileWriter>, kFamilies> writers_;
  Family family_ = Family::kRaft;
  std::string last_;
};

}  // namespace

std::unique_ptr<ShardImport> begin_import(rocksdb::DB& db, const Handles& handles, ShardId shard,
                                          const std::filesystem::path& folder, Damage& damage, WriteSynced write) {
  return std::make_unique<Import>(db, handles, shard, folder / std::to_string(shard.value()), damage, std::move(write));
}

}  // namespace kraken::kv::rocks
