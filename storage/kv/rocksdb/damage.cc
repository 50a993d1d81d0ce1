#include "storage/kv/rocksdb/damage.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <bit>

#include "src/base/log.h"
#include "storage/kv/rocksdb/reads.h"

namespace kraken::kv::rocks {
namespace {

constexpr std::size_t kPieceBytes = std::size_t{256} << 10;  // written anew at once; others who write wait for it

/// The table that an error names.
std::optional<rocksdb::LiveFileMetaData> table_in(rocksdb::DB& db, std::string_view text) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  for (rocksdb::LiveFileMetaData& table : tables)
    if (text.find(table.name) != std::string_view::npos) return std::move(table);
  return std::nullopt;
}

/// No compaction of the family, and none that began before, as long as this lives.
class Quiet {
 public:
  Quiet(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* handle) : db_(db), handle_(handle) {
    status_ = db_.SetOptions(handle_, {{"disable_auto_compactions", "true"}});
    if (status_.ok()) status_ = db_.PauseBackgroundWork();  // returns when nothing runs
    if (status_.ok()) status_ = db_.ContinueBackgroundWork();
  }
  Quiet(const Quiet&) = delete;
  Quiet& operator=(const Quiet&) = delete;
  ~Quiet() {
    if (const rocksdb::Status on = db_.EnableAutoCompaction({handle_}); !on.ok())
      log::error("store.compaction_off", "status=\"{}\"", on.ToString());
  }
  const rocksdb::Status& status() const { return status_; }

 private:
  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const handle_;
  rocksdb::Status status_;
};

}  // namespace

void Damage::attach(rocksdb::DB& db, const Handles& handles) {
  handles_ = &handles;
  db_.store(&db, std::memory_order_release);
}

void Damage::met(Family family) {
  if (family != Family::kRaft) families_.fetch_or(1U << raw(family), std::memory_order_relaxed);
}

bool Damage::met_by_compaction(const rocksdb::Status& status) {
  rocksdb::DB* db = db_.load(std::memory_order_acquire);
  if (!status.IsCorruption() || db == nullptr) return false;
  const auto table = table_in(*db, status.ToString());
  if (!table) return false;
  const auto name = std::ranges::find(kFamilyNames, table->column_family_name);
  if (name == kFamilyNames.end() || name == kFamilyNames.begin() + raw(Family::kRaft)) return false;
  log::error("store.damaged_table", "family={} error=\"{}\"", *name, status.ToString());
  met(family_at(static_cast<std::size_t>(name - kFamilyNames.begin())));
  return true;
}

std::optional<Gap> Damage::find() {
  rocksdb::DB& db = *db_.load(std::memory_order_acquire);
  for (std::uint32_t families = 0; (families = families_.load(std::memory_order_relaxed)) != 0;) {
    const Family family = family_at(static_cast<std::size_t>(std::countr_zero(families)));
    rocksdb::ColumnFamilyHandle* handle = (*handles_)[raw(family)];
    const Walk up = walk(db, handle, "", "", false);
    if (up.status.ok()) {
      families_.fetch_and(~(1U << raw(family)), std::memory_order_relaxed);
      continue;
    }
    const auto table = table_in(db, up.status.ToString());
    if (!table) return std::nullopt;  // compacted meanwhile, or the disk gives nothing at all: the next look tells
    const std::string from = up.last.value_or("");
    const std::string behind = table->largestkey + '\0';
    const Walk down = walk(db, handle, from, behind, true);
    // With the rows on both sides: an iterator that stands on one of them, and is to go on, would meet the damage.
    return Gap{.family = family, .from = from, .to = down.last ? *down.last + '\0' : behind, .table = table->name};
  }
  return std::nullopt;
}

Result<> Damage::drop(const Gap& gap) {
  rocksdb::DB& db = *db_.load(std::memory_order_acquire);
  const std::scoped_lock no_new_tables(tables_);
  const Quiet quiet(db, (*handles_)[raw(gap.family)]);
  if (!quiet.status().ok()) return std::unexpected(error_of(quiet.status(), "removal of a corrupt table"));
  const auto table = table_in(db, gap.table);
  if (!table) return {};
  // RocksDB drops tables below level 0 by their range, and those of level 0 from the oldest on, if there are none
  // below.
  std::vector<std::string> top;
  if (table->level == 0) {
    rocksdb::ColumnFamilyMetaData metadata;
    db.GetColumnFamilyMetaData((*handles_)[raw(gap.family)], &metadata);
    for (auto file = metadata.levels[0].files.rbegin(); file != metadata.levels[0].files.rend(); ++file) {
      top.push_back(file->name);
      if (file->name == table->name) break;
    }
  }
  const bool whole = table->level == 0;
  const std::string behind = table->largestkey + '\0';
  KR_CHECK(write_anew(gap, whole ? "" : std::min(gap.from, table->smallestkey), whole ? "" : std::max(gap.to, behind)));
  dropped_.fetch_add(1, std::memory_order_acq_rel);
  const rocksdb::Status status = whole ? drop_family(gap.family, top) : drop_range(gap.family, *table);
  if (!status.ok()) return std::unexpected(error_of(status, "removal of a corrupt table"));
  if (table_in(db, gap.table)) return fail(Code::kInternal, "cannot remove the corrupt table {}", gap.table);
  return {};
}

/// [from, to), in pieces; durable on return. The gap is never cut in two: an iterator goes around damage only where one
/// erased range covers it.
Result<> Damage::write_anew(const Gap& gap, std::string from, const std::string& to) {
  rocksdb::DB& db = *db_.load(std::memory_order_acquire);
  rocksdb::ColumnFamilyHandle* handle = (*handles_)[raw(gap.family)];
  for (bool more = true; more;) {
    more = false;
    std::string next = to;
    std::vector<std::pair<std::string, std::string>> rows;
    std::size_t bytes = 0;
    const std::unique_lock nobody_writes(writes_);
    KR_CHECK(scan(db, handle, from, to, false, nullptr, [&](std::string_view key, std::string_view value) {
      if (bytes >= kPieceBytes && (key <= gap.from || key >= gap.to)) {
        next = key;
        more = true;
        return false;
      }
      bytes += key.size() + value.size();
      rows.emplace_back(key, value);
      return true;
    }));
    rocksdb::WriteBatch batch;
    rocksdb::Status status = batch.DeleteRange(handle, from, next.empty() ? kEndOfFamily : next);
    for (const auto& [key, value] : rows)
      if (status.ok()) status = batch.Put(handle, key, value);
    rocksdb::WriteOptions options;
    options.sync = !more;
    if (status.ok()) status = db.Write(options, &batch);
    if (!status.ok()) die(status, "write");
    from = next;
  }
  return {};
}

rocksdb::Status Damage::drop_range(Family family, const rocksdb::LiveFileMetaData& table) {
  const rocksdb::Slice first(table.smallestkey), last(table.largestkey);
  return rocksdb::DeleteFilesInRange(db_.load(std::memory_order_acquire), (*handles_)[raw(family)], &first, &last,
                                     true);
}

/// `top`: of level 0, the oldest first.
rocksdb::Status Damage::drop_family(Family family, const std::vector<std::string>& top) {
  rocksdb::DB& db = *db_.load(std::memory_order_acquire);
  rocksdb::Status status = rocksdb::DeleteFilesInRange(&db, (*handles_)[raw(family)], nullptr, nullptr, true);
  for (const std::string& name : top)
    if (status.ok()) status = db.DeleteFile(name);
  return status;
}

}  // namespace kraken::kv::rocks
