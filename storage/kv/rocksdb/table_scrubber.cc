#include "storage/kv/rocksdb/table_scrubber.h"

#include <rocksdb/sst_file_reader.h>

#include <condition_variable>
#include <random>

#include "src/base/integrity.h"
#include "src/base/log.h"
#include "src/base/rng.h"

namespace kraken::kv::rocks {

void TableScrubber::run(const std::stop_token& stop, Duration pause) {
  std::mutex mutex;
  std::condition_variable_any sleep;
  std::unique_lock lock(mutex);
  std::vector<rocksdb::LiveFileMetaData> tables;
  while (!sleep.wait_for(lock, stop, pause, [&] { return stop.stop_requested(); })) {
    if (tables.empty()) {
      db_.GetLiveFilesMetaData(&tables);
      std::ranges::shuffle(tables, std::mt19937_64(random_seed()));  // so that restarts starve none
    }
    if (tables.empty()) continue;
    verify(tables.back());
    tables.pop_back();
  }
}

void TableScrubber::verify(const rocksdb::LiveFileMetaData& table) {
  const std::string path = table.db_path + table.name;
  rocksdb::SstFileReader reader{rocksdb::Options()};
  rocksdb::Status status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum();
  std::error_code ignored;
  if (status.ok() || !std::filesystem::exists(path, ignored)) return;  // compacted meanwhile
  if (status.IsCorruption()) integrity_failures("metadata").add();
  if (!damage_.met_by_compaction(status))
    log::error("store.damaged_table", "family={} error=\"{}\"", table.column_family_name, status.ToString());
}

}  // namespace kraken::kv::rocks
