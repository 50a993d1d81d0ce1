#pragma once
// Verifies the store's tables one at a time, for ever, on a thread of its own. Damage is treated as if a compaction had
// met it. References outlive it.

#include <thread>

#include "src/base/clock.h"
#include "storage/kv/rocksdb/damage.h"

namespace kraken::kv::rocks {

class TableScrubber {
 public:
  TableScrubber(rocksdb::DB& db, Damage& damage, Duration pause)
      : db_(db), damage_(damage), thread_([this, pause](const std::stop_token& stop) { run(stop, pause); }) {}

 private:
  void run(const std::stop_token& stop, Duration pause);
  void verify(const rocksdb::LiveFileMetaData& table);

  rocksdb::DB& db_;
  Damage& damage_;
  std::jthread thread_;  // last
};

}  // namespace kraken::kv::rocks
