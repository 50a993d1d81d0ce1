#pragma once
// The objects of a location, by keys relative to its root. A missing object is kNotFound. Every call has a time limit.
// Threads: the job's loop.

#include "src/node/backup/stream.h"

namespace kraken::backup {

class Store {
 public:
  virtual ~Store() = default;

  virtual net::Task<std::uint64_t> size(std::string key) = 0;
  /// The store outlives the reader.
  virtual net::Task<http::BodyReader> open(std::string key) = 0;
  /// The entries directly below `prefix`, which ends in a slash, in byte order.
  virtual net::Task<std::vector<std::string>> names(std::string prefix) = 0;

  using EachSize = std::function<void(std::string_view key, std::uint64_t bytes)>;
  /// Objects below `prefix`, if that is cheaper than asking for each. Those that it omits may still exist.
  virtual net::Task<> list_sizes(std::string /*prefix*/, EachSize /*each*/) { co_return Result<>(); }

  /// After a crash or an error of `content`, the key has its old value or the whole new one.
  virtual net::Task<> write(std::string key, http::BodyReader content, Digest digest, std::uint64_t size) = 0;
  /// For small values that may be torn by a crash.
  virtual net::Task<> put(std::string key, std::string value) = 0;
  /// An object, or everything below a key that ends in a slash. Absence is no error.
  virtual net::Task<> remove(std::string key) = 0;
  /// Takes other accounts' access to what is below the root away again, as after a copy. A bucket has its own policy.
  virtual net::Task<> make_private() { co_return Result<>(); }
  /// Makes all changes so far durable.
  virtual net::Task<> flush() = 0;
};

/// Where a directory keeps unfinished writes.
inline constexpr const char* kUnfinishedPrefix = "kraken-backup/tmp/";

Result<std::unique_ptr<Store>> open_directory(Job& job, const std::string& path);
Result<std::unique_ptr<Store>> open_bucket(Job& job, const config::Backend& entry);

}  // namespace kraken::backup
