#pragma once
// S3 and what speaks like it. A blob's object has the blob's digest beside it (x-amz-meta-kraken-sha256), written with
// the bytes that the service compared with it: that is the proof which `stat` returns.

#include <atomic>

#include "config/tree.h"
#include "storage/backend/backend.h"
#include "storage/backend/s3/s3_service.h"
#include "storage/backend/sorted_keys.h"

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

class S3 final : public Backend {
 public:
  struct Options {
    S3Access access;
    std::uint64_t single_bytes_max = 100'000'000;  // larger files go in parts
    std::uint64_t part_bytes = 64 << 20;
    std::size_t parts_at_once = 10;
    http::Headers encryption = {};   // for every new object
    std::string storage_class = {};  // for blobs
  };

  /// kInvalidArgument.
  static Result<Options> options_of(config::S3Backend settings, const config::Environment& environment);

  /// Client, files and clock outlive it. `files` hashes what goes in parts.
  S3(http::Client& client, net::FilePool& files, Options options, const Clock& clock = system_clock());

  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string key, std::uint64_t offset, std::uint64_t length) override;
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> list_sizes(std::string prefix, EachSize each) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  net::Task<KeyPage> page(KeysAsked asked);
  AskPage pages();
  net::Task<void> send(std::string key, File file);
  /// Once a day: ends uploads of blobs that a node left when it died.
  net::Task<void> sweep(std::string key);
  /// Whether the object is this file, once the service shows one.
  net::Task<void> check_written(std::string key, File file, Duration patience);

  const Options options_;
  net::FilePool& files_;
  S3Service service_;
  const Clock& clock_;
  std::atomic<MonotonicTime> sweep_at_ = MonotonicTime::zero();
};

}  // namespace kraken::backend
