#pragma once
// Parts: records as zstd-compressed JSON lines, in temporary files. Everything here blocks. Threads: one at a time.

#include <memory>

#include "src/base/file.h"
#include "src/node/backup/records.h"

struct ZSTD_DCtx_s;

namespace kraken::backup {

/// A file without a name, which a crash cannot leave behind.
class Spool {
 public:
  /// The file is created by the first append.
  explicit Spool(std::filesystem::path directory) : directory_(std::move(directory)) {}
  Result<> append(std::string_view bytes);
  Result<std::string> read(std::uint64_t offset, std::size_t bytes_max) const;
  Result<Digest> digest() const;
  int fd() const { return fd_.get(); }
  std::uint64_t size() const { return size_; }

 private:
  std::filesystem::path directory_;
  UniqueFd fd_;
  std::uint64_t size_ = 0;
};

using Part = std::shared_ptr<const Spool>;
using Parts = std::vector<Part>;

class PartWriter {
 public:
  explicit PartWriter(std::filesystem::path directory) : spool_(std::make_shared<Spool>(std::move(directory))) {}
  Result<> add(const ManifestRecord& record);
  Result<> add(const TagRecord& record);
  Result<> add(const BlobRecord& record);
  Result<> add(const AliasRecord& record);
  Result<> add(const SettingRecord& record);
  /// The part is empty if nothing was added.
  Result<Part> finish();

 private:
  Result<> add_line(std::string_view kind, const std::string& json);
  Result<> write_frame();

  std::shared_ptr<Spool> spool_;
  std::string lines_;
};

/// Reads several parts as one.
class PartReader {
 public:
  explicit PartReader(Parts parts);
  /// A bounded number of records; none at the end. kCorrupt.
  Result<std::optional<Records>> next();

 private:
  /// Appends to `text_`. False at the end.
  Result<bool> decompress();

  Parts parts_;
  std::size_t index_ = 0;
  std::uint64_t offset_ = 0;
  std::shared_ptr<ZSTD_DCtx_s> context_;
  bool is_inside_frame_ = false;
  std::string text_;
};

}  // namespace kraken::backup
