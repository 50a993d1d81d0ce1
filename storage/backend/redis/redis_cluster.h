#pragma once
// Which node of a Redis Cluster has which key, and how commands get there while slots move. A single server is a
// cluster of one node here, and so is the primary that Sentinel names. Threads: any loop; SlotMap is a plain value.

#include <array>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/backend/redis/redis_nodes.h"

namespace kraken::backend {

inline constexpr std::uint16_t kRedisSlots = 16384;

/// CRC-16/XMODEM of the key, or of what stands in its first braces.
std::uint16_t redis_slot(std::string_view key);

class SlotMap {
 public:
  /// From what CLUSTER SLOTS says. `asked` said it: a node without a host is on the same one. kProtocol.
  static Result<SlotMap> parse(const resp::Reply& reply, const net::HostPort& asked);
  /// From the reply to SENTINEL GET-MASTER-ADDR-BY-NAME: the primary has every slot.
  static Result<SlotMap> parse_primary(const resp::Reply& reply, const net::HostPort& asked);

  /// Null: no node has it.
  const net::HostPort* owner(std::uint16_t slot) const;
  void move(std::uint16_t slot, net::HostPort to);
  /// Each once.
  const std::vector<net::HostPort>& nodes() const { return nodes_; }

 private:
  std::uint16_t index_of(net::HostPort node);

  std::vector<net::HostPort> nodes_;
  std::array<std::uint16_t, kRedisSlots> owners_{};  // index in nodes_ plus 1; 0: nobody's
};

/// "MOVED 3999 10.0.0.1:6381" or "ASK ..", as `asked` said it.
struct Redirect {
  std::uint16_t slot = 0;
  net::HostPort to;
  static Result<Redirect> parse(std::string_view text, const net::HostPort& asked);
};

class RedisCluster {
 public:
  struct Options {
    net::FilePool& files;                       // outlives it (redis_nodes.h)
    std::vector<net::HostPort> addresses = {};  // of a cluster: some of its nodes, of which any may be down
    bool is_cluster = false;
    std::uint32_t redirects_max = 3;  // of one command
    RedisLogin login = {};
    std::shared_ptr<net::Pace> pace = nullptr;  // of files that are sent
    std::string master_name = {};
    std::optional<RedisLogin> sentinel_login = {};  // set: `addresses` are sentinels
  };

  explicit RedisCluster(Options options);

  /// A command about one key. What the server answers with an error is one here, too: kConflict where the key has a
  /// value of another type; for the rest see backend.h.
  net::Task<resp::Reply> ask(std::string key, RedisCommand command);
  /// A command about a node.
  net::Task<resp::Reply> ask_node(net::HostPort node, RedisCommand command);
  /// All nodes that have slots.
  net::Task<std::vector<net::HostPort>> masters();

 private:
  bool has_map() const { return options_.is_cluster || options_.sentinel_login; }
  /// As RedisNodes::ask. A node that does not answer expires the map, and is the last to be asked for a new one.
  net::Task<resp::Reply> send(net::HostPort node, RedisCommand command, bool asking);
  net::Task<net::HostPort> owner_of(std::uint16_t slot);
  net::Task<void> refresh();
  net::Task<SlotMap> ask_for_map();

  const Options options_;
  RedisNodes nodes_;
  std::mutex mutex_;  // of what follows
  std::optional<SlotMap> map_;
  MonotonicTime refresh_at_{};
  std::vector<net::HostPort> sources_;  // of the map, in the order to ask them; never empty
};

}  // namespace kraken::backend
