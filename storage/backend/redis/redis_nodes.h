#pragma once
// Connections to Redis servers: kept ones, logged in, a pool for each loop, so that nothing is locked while bytes flow.
// Threads: any loop.

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "src/net/dial.h"
#include "src/net/task.h"
#include "storage/backend/redis/resp.h"

namespace kraken::net {
class FilePool;
class Pace;
class TlsClient;
}  // namespace kraken::net

namespace kraken::backend {

struct RedisLogin {
  std::string username;            // may be empty where there is a password: then it is that of Redis's `default`
  std::string password;            // empty: no login
  std::string password_file = {};  // instead of `password`; read for every new connection
  std::uint32_t db = 0;
  std::shared_ptr<const net::TlsClient> tls = nullptr;
  bool plaintext = false;  // the password may go to another host without TLS
};

struct RedisCommand {
  std::vector<std::string> words;
  // Unless -1: this part of an open file is one more word.
  int fd = -1;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
  std::optional<std::uint32_t> replicas = 0;  // that must acknowledge it; none: one, if the server has any
};

class RedisNodes {
 public:
  /// `addresses`: the configured ones. Where others may be is judged by where these are. `files` outlives it: what is
  /// sent and not in memory is read there, so that no loop waits for a disk.
  /// With a `sentinel_login`, the configured addresses are sentinels.
  RedisNodes(std::vector<net::HostPort> addresses, RedisLogin login, std::optional<RedisLogin> sentinel_login,
             net::FilePool& files, std::shared_ptr<net::Pace> pace = nullptr);
  ~RedisNodes();

  const std::vector<net::HostPort>& addresses() const { return addresses_; }
  /// What the server says, which may be an error of its own. `asking`: the command belongs to a slot that is on its way
  /// there. Errors: kUnavailable, nothing was sent; kDenied, the login is refused; kClosed and kDeadlineExceeded, it
  /// may have been done. A command may be sent twice, so none is used that must not be.
  net::Task<resp::Reply> ask(net::HostPort node, RedisCommand command, bool asking = false);

 private:
  struct Connection;
  struct Pool;

  /// Null: there are too many already.
  Pool* pool_of(const net::Executor& executor, const net::HostPort& node);
  net::Task<std::unique_ptr<Connection>> connect(net::HostPort node);
  net::Task<void> log_in(Connection& connection, net::HostPort node, RedisLogin login);
  bool is_configured(const net::HostPort& node) const;
  Result<> check_place(const net::HostPort& node, const net::Socket& socket);
  net::Task<resp::Reply> exchange(Connection& connection, RedisCommand command, bool asking);
  net::Task<void> wait_for_replicas(Connection& connection, std::optional<std::uint32_t> count);

  const std::vector<net::HostPort> addresses_;
  const RedisLogin login_;
  const std::optional<RedisLogin> sentinel_login_;
  std::atomic<std::uint64_t> generation_ = 0;  // grows at any sign of a failover; older connections are not reused
  std::atomic<bool> are_inside_ = false;       // a configured address leads into a network that is private
  net::FilePool& files_;
  const std::shared_ptr<net::Pace> pace_;  // of files that are sent
  std::mutex mutex_;                       // of the map; a pool itself belongs to its loop
  std::map<std::pair<const void*, std::string>, std::unique_ptr<Pool>> pools_;  // by loop and "host:port"
};

}  // namespace kraken::backend
