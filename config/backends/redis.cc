#include "config/backends/redis.h"

#include <fmt/format.h>

#include "config/as.h"
#include "config/values.h"

namespace kraken::config {

std::vector<std::string> addresses_of(const RedisBackend& redis) {
  if (!redis.redis_cluster.addrs.empty()) return redis.redis_cluster.addrs;
  if (!redis.redis_sentinel.addrs.empty()) return redis.redis_sentinel.addrs;
  return {redis.redis.addr};
}

Fields fields(RedisBackend& redis) {
  return {
      {"redis.addr", as::text(redis.redis.addr), "A single server, as `HOST:PORT`."},
      {"redis_cluster.addrs", as::separated(as::list(redis.redis_cluster.addrs)), "Some nodes of a Redis Cluster."},
      {"redis_cluster.max_redirects", as::number(redis.redis_cluster.max_redirects, {0, kBackendCountMax}),
       "Redirects to follow per command."},
      {"username", as::text(redis.username), "User name."},
      {"password", as::secret(redis.password.text), "Password."},
      {"password_file", as::path(redis.password_file), "File with the password."},
      {"ttl", as::duration(redis.ttl), "Lifetime of what is written; 0 is unlimited."},
      {"part_size", as::bytes(redis.part_size), "Maximum size of one value."},
      root_directory_field(redis.root_directory),
      name_path_field(redis.name_path),
      {"redis_sentinel.addrs", as::separated(as::list(redis.redis_sentinel.addrs)), "Addresses of the sentinels."},
      {"redis_sentinel.master_name", as::text(redis.redis_sentinel.master_name), "Their name for the primary."},
      {"redis_sentinel.username", as::text(redis.redis_sentinel.username), "User name at the sentinels."},
      {"redis_sentinel.password", as::secret(redis.redis_sentinel.password.text), "Password at the sentinels."},
      {"db", as::number(redis.db, {0, kBackendCountMax}), "Number of the database."},
      {"tls", as::flag(redis.tls), "Connect with TLS. The entry's `tls` implies it."},
      {"tls_name", as::text(redis.tls_name), "Name required in certificates. If empty, the dialed host."},
      {"assume_durable", as::flag(redis.assume_durable), "With `durable: true`, never send `INFO` or `CONFIG`."},
      {"replicas", as::number(redis.replicas, {0, kBackendCountMax}),
       "With `assume_durable`, replicas that must acknowledge a write."},
  };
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
