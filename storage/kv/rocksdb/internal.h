#pragma once
// Shared by the .cc files of this folder; the only place besides them that knows RocksDB's headers.

#include <array>
#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include <rocksdb/db.h>

#include "storage/kv/store.h"

namespace kraken::kv::rocks {

inline rocksdb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
inline std::string_view view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

Error error_of(const rocksdb::Status& status, std::string_view what);

/// Repeats an operation for up to a second while RocksDB answers TryAgain, which means that it changed nothing.
rocksdb::Status with_retries(const auto& operation) {
  for (int retries = 100;; --retries) {
    rocksdb::Status status = operation();
    if (!status.IsTryAgain() || retries == 0) return status;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

/// Logs an error and ends the process with code 70: what is on disk is not known, only a start finds out.
[[noreturn]] void die(const rocksdb::Status& status, std::string_view what);

/// What to do about damage in a store, as sentences for the end of an error.
std::string repair_advice(const std::filesystem::path& folder);

/// RocksDB has no open end of a range; no key of ours is longer than this or begins above it.
inline const std::string kEndOfFamily(1024, '\xff');

/// Store::checkpoint.
Result<> checkpoint(rocksdb::DB& db, const std::filesystem::path& target);

class Damage;

using Handles = std::array<rocksdb::ColumnFamilyHandle*, kFamilies>;

/// Of a shard's rows. Ingesting tables takes tens of milliseconds however small they are, so fewer are written as a batch.
inline constexpr std::size_t kIngestedBytesMin = 1 << 20;
using WriteSynced = std::function<Result<>(const Batch&)>;

std::unique_ptr<ShardImport> begin_import(rocksdb::DB& db, const Handles& handles, ShardId shard,
                                          const std::filesystem::path& folder, Damage& damage, WriteSynced write);

}  // namespace kraken::kv::rocks
