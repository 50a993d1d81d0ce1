#pragma once
// What a node reads from a hub without storing it. A fleet's requests for the same thing become one. Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/net/single_flight.h"

namespace kraken::hub {

class UpstreamReads {
 public:
  /// After `fresh_for`, a response is used only if the hub fails.
  UpstreamReads(CacheKind kind, std::size_t reads_max, Duration fresh_for, Duration keep_for)
      : fresh_for_(fresh_for), keep_for_(keep_for), reads_(reads_max), responses_(kind) {}

  net::Task<std::string> get(const std::string& key, net::Task<std::string> read) {
    return reads_.run(key, find_or_read(key, std::move(read)));
  }

 private:
  struct Response {
    Result<std::string> body;
    WallTime fresh_until;
    auto owned() const { return std::tie(body); }
  };
  net::Task<std::string> find_or_read(std::string key, net::Task<std::string> read);

  const Duration fresh_for_;
  const Duration keep_for_;
  net::SingleFlight<std::string, std::string> reads_;
  TtlCache<Response> responses_;
};

}  // namespace kraken::hub
