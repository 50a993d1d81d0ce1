#pragma once
// Redis servers of a test's own, on free ports of 127.0.0.1, with nothing kept on a disk: one, or a cluster of three
// masters. They end with the test, also when it dies.

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "storage/backend/redis/redis_cluster.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend::test {

class RedisServers {
 public:
  enum class Kind : std::uint8_t { kOne, kCluster };

  /// `options`: more of redis-server's arguments. A server that does not start is a failure of the test.
  explicit RedisServers(Kind kind, std::vector<std::string> options = {});
  RedisServers(const RedisServers&) = delete;
  RedisServers& operator=(const RedisServers&) = delete;
  ~RedisServers() { stop(); }

  /// One without options, and without keys. Masters take seconds to find each other, so a cluster is made once and kept
  /// for the next test. KRAKEN_TEST_REDIS=host:port names a server to take instead of an own one; it must be empty, and
  /// is emptied again.
  static std::shared_ptr<RedisServers> empty(Kind kind);

  /// Nobody answers there any more. False: the server is somebody else's, and goes on.
  bool stop();
  RedisCluster::Options options() const;
  /// As the server answers; errors too.
  resp::Reply say(std::size_t server, std::vector<std::string> words);
  /// Of all servers.
  std::int64_t keys();

 private:
  explicit RedisServers(net::HostPort foreign);
  void start(std::vector<std::string> options);
  void join_cluster();

  const Kind kind_;
  const kraken::test::TemporaryFolder folder_;
  std::vector<net::HostPort> addresses_;
  bool is_foreign_ = false;
  std::vector<pid_t> processes_;  // none: they have ended
  net::Loops loops_{1, "redis-test"};
  const std::unique_ptr<net::FilePool> files_ = std::make_unique<net::FilePool>(1, 256, "redis-test");
  std::unique_ptr<RedisNodes> nodes_;
};

/// Where nobody listens, for now.
std::uint16_t free_port();

}  // namespace kraken::backend::test
