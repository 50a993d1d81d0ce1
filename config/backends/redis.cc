#include "config/backends/redis.h"

#include <fmt/format.h>

#include "config/values.h"

namespace kraken::config {

std::vector<std::string> addresses_of(const RedisBackend& redis) {
  if (!redis.redis_cluster.addrs.empty()) return redis.redis_cluster.addrs;
  if (!redis.redis_sentinel.addrs.empty()) return redis.redis_sentinel.addrs;
  return {redis.redis.addr};
}

BackendCheck check(RedisBackend& redis, const std::string& type) {
  constexpr std::uint64_t kRedisPartMax = 512 << 20;
  const bool is_cluster = !redis.redis_cluster.addrs.empty();
  const bool is_sentinel = !redis.redis_sentinel.addrs.empty();
  std::string server = is_sentinel ? redis.redis_sentinel.master_name : addresses_of(redis).front();
  if (redis.db != 0) server += fmt::format(":{}", redis.db);
  BackendCheck out{.name = fmt::format("redis:{}/{}", server, redis.root_directory), .wrong = {}};
  if (int{is_cluster} + int{is_sentinel} + int{!redis.redis.addr.empty()} != 1)
    out.wrong.push_back(
        fmt::format("of type {} requires exactly one of `redis: {{addr: host:port}}`, `redis_cluster: {{addrs: [..]}}` "
                    "and `redis_sentinel: {{addrs: [..]}}`",
                    type));
  for (const std::string& address : addresses_of(redis))
    out.host_and_port(is_cluster || is_sentinel ? "addrs" : "addr", address);
  if (!redis.redis_sentinel.username.empty() && redis.redis_sentinel.password.text.empty())
    out.wrong.emplace_back("has a username but no password in redis_sentinel");
  if (is_sentinel && redis.redis_sentinel.master_name.empty())
    out.wrong.emplace_back("requires redis_sentinel.master_name");
  if (is_cluster && redis.db != 0) out.wrong.emplace_back("sets `db`, but Redis Cluster has only database 0");
  const bool has_password = !redis.password.text.empty();
  if (!redis.username.empty() && !has_password && redis.password_file.empty())
    out.wrong.push_back(fmt::format("of type {} has a username but no password", type));
  if (has_password && !redis.password_file.empty())
    out.wrong.push_back(fmt::format("of type {} sets both password and password_file; remove one", type));
  if (redis.root_directory.contains('{'))
    out.wrong.emplace_back(
        "has a brace in root_directory, so Redis Cluster would store every key on one node; remove the brace");
  if (redis.part_size == 0 || redis.part_size > kRedisPartMax)
    out.wrong.push_back(fmt::format("has the invalid part_size {}; it must be positive and at most {}",
                                    format_bytes(redis.part_size), format_bytes(kRedisPartMax)));
  if (redis.ttl != Duration::zero() && redis.ttl < std::chrono::seconds(1))
    out.wrong.push_back(fmt::format("has the ttl {}; use at least 1s", format_duration(redis.ttl)));
  return out;
}

}  // namespace kraken::config
