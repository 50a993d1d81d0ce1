#pragma once

#include "config/backends/common.h"

namespace kraken::config {

/// redis_blob and redis_tag: one server, a cluster, or a primary that Sentinel names.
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
  struct Sentinel {
    std::vector<std::string> addrs;
    std::string master_name;
    std::string username;  // of the sentinels themselves
    Secret password;
    friend bool operator==(const Sentinel&, const Sentinel&) = default;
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
  Sentinel redis_sentinel = {};
  std::uint32_t db = 0;
  bool tls = false;             // implied by the entry's `tls`
  std::string tls_name = {};    // that certificates must have; empty: the host that is dialled
  bool assume_durable = false;  // with `durable: true`: never send INFO or CONFIG
  std::uint32_t replicas = 1;   // with assume_durable: how many must acknowledge a write
  friend bool operator==(const RedisBackend&, const RedisBackend&) = default;
};

Fields fields(RedisBackend& redis);
/// Those of the server, the cluster and the sentinels.
std::vector<std::string> addresses_of(const RedisBackend& redis);
BackendCheck check(RedisBackend& redis, const std::string& type);

}  // namespace kraken::config
