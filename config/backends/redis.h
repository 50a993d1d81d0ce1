#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// redis_blob and redis_tag: one server, or a cluster.
struct RedisBackend {
  struct Server {
    std::string addr;  // host:port
    friend bool operator==(const Server&, const Server&) = default;
  };
  struct Cluster {
    std::vector<std::string> addrs;  // some of its nodes
    std::uint32_t max_redirects = 3;
    friend bool operator==(const Cluster&, const Cluster&) = default;
  };
  Server redis;
  Cluster redis_cluster;
  std::string username;
  Secret password;
  std::string password_file;  // instead of `password`
  Duration ttl{};             // 0: what is written stays
  std::uint64_t part_size = 32 << 20;
  std::string root_directory;
  std::string name_path;  // `identity` costs least: with docker's folders, each deleted tag is a walk through all keys
  friend bool operator==(const RedisBackend&, const RedisBackend&) = default;
};

void fields(Is<RedisBackend> auto& redis, const auto& each) {
  each("redis.addr", redis.redis.addr);
  each("redis_cluster.addrs", redis.redis_cluster.addrs);
  each("redis_cluster.max_redirects", redis.redis_cluster.max_redirects);
  each("username", redis.username);
  each("password", redis.password);
  each("password_file", redis.password_file);
  each("ttl", redis.ttl);
  each("part_size", redis.part_size);
  each("root_directory", redis.root_directory);
  each("name_path", redis.name_path);
}

BackendCheck check(RedisBackend& redis, const std::string& type);

}  // namespace kraken::config
