#pragma once
// What an origin says about its listener for peers, in Uber Kraken's form. Threads: a plain value.

#include <cstdint>
#include <string>

#include "src/base/message.h"
#include "src/core/peer.h"

namespace kraken::api {

struct PeerContext {
  std::string ip{};
  std::uint16_t port = 0;
  PeerId peer_id{};
  std::string zone{}, cluster{};
  bool origin = true;
  void fields(this auto& s, auto each) { KR_ADDED(ip, port, peer_id) KR_REQUIRED(zone) KR_ADDED(cluster, origin) }
};

}  // namespace kraken::api
