#include "storage/kv/rocksdb/tables.h"

#include <rocksdb/sst_file_reader.h>

#include <algorithm>

#include "src/base/hex.h"
#include "storage/kv/rocksdb/internal.h"

namespace kraken::kv {

Result<std::vector<Table>> read_tables(const std::filesystem::path& folder) {
  std::vector<Table> tables;
  std::error_code error;
  const std::filesystem::directory_iterator entries(folder, error);
  if (error) return fail_errno(error.value(), fmt::format("list {}", folder.string()));
  for (const auto& entry : entries) {
    if (entry.path().extension() != ".sst") continue;
    Table table{.file = entry.path().filename(), .bytes = entry.file_size(error)};
    rocksdb::SstFileReader reader{rocksdb::Options()};
    rocksdb::Status status = reader.Open(entry.path());
    if (status.ok()) {
      const auto properties = reader.GetTableProperties();
      table.family = properties->column_family_name;
      table.entries = properties->num_entries;
      table.deletions = properties->num_deletions;
      status = reader.VerifyChecksum();
    }
    if (!status.ok()) table.damage = status.ToString();
    tables.push_back(std::move(table));
  }
  std::ranges::sort(tables, {}, [](const Table& table) { return std::pair(table.file.size(), table.file); });
  return tables;
}

Result<> salvage_table(const std::filesystem::path& file, const View::Each& each) {
  rocksdb::SstFileReader reader{rocksdb::Options()};
  if (const rocksdb::Status status = reader.Open(file); !status.ok())
    return fail(Code::kCorrupt, "{}: all rows are missing: {}", file.string(), status.ToString());
  const auto iterator = [&] { return std::unique_ptr<rocksdb::Iterator>(reader.NewIterator({})); };

  std::string before;
  auto rows = iterator();
  for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
    if (!each(rocks::view(rows->key()), rocks::view(rows->value()))) return {};
    before = rows->key().ToString();
  }
  if (rows->status().ok()) return {};

  std::string after;
  rows = iterator();
  for (rows->SeekToLast(); rows->Valid() && rocks::view(rows->key()) > before; rows->Prev())
    after = rows->key().ToString();
  if (!after.empty()) {
    rows = iterator();
    rows->Seek(after);
    while (rows->Valid() && each(rocks::view(rows->key()), rocks::view(rows->value()))) rows->Next();
  }
  return fail(Code::kCorrupt, "{}: rows between {} and {} are missing", file.string(),
              before.empty() ? "the start" : "0x" + to_hex(before), after.empty() ? "the end" : "0x" + to_hex(after));
}

}  // namespace kraken::kv
