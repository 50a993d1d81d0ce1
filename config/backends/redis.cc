#include "config/backends/redis.h"

#include <fmt/format.h>

#include "config/values.h"

namespace kraken::config {

BackendCheck check(RedisBackend& redis, const std::string& type) {
  constexpr std::uint64_t kRedisPartMax = 512 << 20;
  const bool is_cluster = !redis.redis_cluster.addrs.empty();
  BackendCheck out{.name = fmt::format("redis:{}/{}", is_cluster ? redis.redis_cluster.addrs.front() : redis.redis.addr,
                                       redis.root_directory),
                   .wrong = {}};
  if (is_cluster != redis.redis.addr.empty())
    out.wrong.push_back(fmt::format(
        "of type {} requires exactly one of `redis: {{addr: host:port}}` and `redis_cluster: {{addrs: [..]}}`", type));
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
    out.wrong.push_back(fmt::format("has the ttl {}; add a unit, as in 30d", format_duration(redis.ttl)));
  return out;
}

}  // namespace kraken::config
