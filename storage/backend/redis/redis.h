#pragma once
// Redis, one server or a cluster. What a server keeps is a string, up to `part_bytes`. A larger blob is cut into
// strings that lie on all nodes of a cluster, and what has its name is an index of them, a hash:
//
//   <key>                      size, part_size and, once all was read back, sha256
//   <key>:<part_size>:<number> the parts, from 0; the same names whoever writes them, so that a repeat is harmless
//
// The index is written last and removed first. A server may throw out any of them alone when it runs out of memory:
// then the blob is not there, and what is left of it is removed. Parts whose writer died before the index are taken
// over by the next one, or go with their ttl.

#include <optional>

#include "storage/backend/backend.h"
#include "storage/backend/redis/redis_cluster.h"

namespace kraken::backend {

class Redis final : public Backend {
 public:
  struct Options {
    std::uint64_t part_bytes = 32 << 20;                 // at least 1, at most resp::kStringBytesMax
    Duration ttl{};                                      // of all that is written; 0: it stays
    bool is_durable = false;                             // as its entry says
    std::optional<std::uint32_t> assumed_replicas = {};  // set: the operator vouches for durability
  };

  Redis(RedisCluster::Options servers, Options options) : options_(options), servers_(std::move(servers)) {}

  /// With a digest only where there is an index with one and every part has its length: whoever wrote them has read
  /// them. kDenied where the servers are said to be durable, and are not: nobody counts on a copy without asking this.
  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  /// Looks at all that the servers have: kTooLarge beyond ten million keys.
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  class Reading;

  /// How an object lies there.
  struct Stored {
    std::uint64_t bytes = 0;
    std::uint64_t part_bytes = 0;  // 0: one string under the key itself
    std::optional<Digest> digest = {};

    std::uint64_t parts() const { return part_bytes == 0 ? 0 : (bytes + part_bytes - 1) / part_bytes; }
    std::uint64_t length_of(std::uint64_t part) const { return std::min(part_bytes, bytes - part * part_bytes); }
  };

  net::Task<void> check_durable();
  /// What the key itself says. kNotFound.
  net::Task<Stored> look(std::string key);
  net::Task<Stored> read_index(std::string key);
  /// The same, with every part there.
  net::Task<Stored> find(std::string key);
  /// What to say of an object that lacks something: kNotFound, after the rest of it was removed.
  boost::asio::awaitable<Error> incomplete(std::string key, Stored stored);

  net::Task<void> write_parts(std::string key, File file, Stored stored);
  net::Task<void> write_index(std::string key, Stored stored);
  net::Task<void> forget(std::string key, Stored stored);
  net::Task<void> forget_parts(std::string key, Stored stored);

  /// The second word is the key.
  net::Task<resp::Reply> ask(std::vector<std::string> words);
  net::Task<std::uint64_t> number(std::vector<std::string> words);
  /// For what changes something: without an answer it may have happened.
  net::Task<void> change(RedisCommand command);
  /// SET of a value that follows.
  std::vector<std::string> set(std::string key) const;

  const Options options_;
  RedisCluster servers_;
};

}  // namespace kraken::backend
