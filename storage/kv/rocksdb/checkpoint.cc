#include <rocksdb/utilities/checkpoint.h>
#include <sys/stat.h>

#include <cstdio>
#include <cstdlib>

#include "src/base/file.h"
#include "storage/kv/rocksdb/internal.h"

namespace kraken::kv::rocks {
namespace {

Result<> write_and_move(rocksdb::DB& db, const std::filesystem::path& staged, const std::filesystem::path& target) {
  rocksdb::Checkpoint* created = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(&db, &created);
  const std::unique_ptr<rocksdb::Checkpoint> writer(created);
  if (status.ok()) status = writer->CreateCheckpoint(staged);
  if (!status.ok()) return std::unexpected(error_of(status, "checkpoint"));
  if (::chmod(staged.c_str(), 0700) != 0 || std::rename(staged.c_str(), target.c_str()) != 0)
    return fail_errno(errno, fmt::format("create {}", target.string()));
  return file::sync_folder(target.parent_path());
}

}  // namespace

Result<> checkpoint(rocksdb::DB& db, const std::filesystem::path& target) {
  std::error_code error;
  if (std::filesystem::exists(target, error))
    return fail(Code::kConflict, "{} already exists; name a new directory", target.string());
  // A private directory, because the rows include password hashes and RocksDB empties any `<target>.tmp`.
  std::string staging = target.string() + ".XXXXXX";
  if (::mkdtemp(staging.data()) == nullptr) return fail_errno(errno, fmt::format("create {}", target.string()));
  auto written = write_and_move(db, staging + "/checkpoint", target);
  std::filesystem::remove_all(staging, error);
  return written;
}

}  // namespace kraken::kv::rocks
