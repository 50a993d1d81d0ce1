// A simulated fleet as a node would show it (src/node/health/swarm.h).

#include <nlohmann/json.hpp>
#include <ostream>

#include "src/p2p/swarm/piece_map.h"
#include "tests/sim/swarm/fleet.h"

namespace kraken::swarm_sim {

using nlohmann::json;

void Fleet::record(std::ostream& to, Duration every) {
  recording_ = &to;
  look_every_ = every;
  look_at_ = queue_.now();
}

void Fleet::write_look(Duration since_begin) {
  constexpr std::uint32_t kShownMax = 200;
  look_at_ += look_every_;
  const std::uint32_t shown_end = shape_.origins + std::min(shape_.hosts, kShownMax);
  const auto name = [&](std::uint32_t host) {
    return hosts_[host].origin ? fmt::format("node{}", host + 1) : fmt::format("host{}", host + 1 - shape_.origins);
  };
  struct Got {
    std::uint64_t from_origins = 0;
    json neighbours = json::array();
  };
  std::vector<Got> got(shown_end * layers_.size());  // by member
  for (std::uint32_t number = 0; number < ends_.size(); ++number) {
    const End& end = ends_[number];
    if (end.member >= got.size()) continue;
    const std::uint32_t other = member_of(number ^ 1).host;
    if (hosts_[other].origin) got[end.member].from_origins += end.good * layer_of(end.member).piece_bytes;
    if (!end.open || other >= shown_end) continue;
    got[end.member].neighbours.push_back({{"peer_id", name(other)},
                                          {"ip", name(other)},
                                          {"origin", hosts_[other].origin},
                                          {"share", member_of(number).swarm.share_of(ConnectionId(number))},
                                          {"bytes_from", end.good * layer_of(end.member).piece_bytes},
                                          {"bytes_to", ends_[number ^ 1].good * layer_of(end.member).piece_bytes}});
  }
  json hosts = json::array();
  for (std::uint32_t host = shape_.origins; host < shown_end; ++host) {
    json torrents = json::array();
    for (std::size_t layer = 0; layer < layers_.size() && hosts_[host].joined && !hosts_[host].gone; ++layer) {
      const std::size_t member = host * layers_.size() + layer;
      const Bitfield& have = members_[member].swarm.have();
      const std::uint64_t here = have.count() * layers_[layer].piece_bytes;
      torrents.push_back({{"digest", fmt::format("layer {}", layer + 1)},
                          {"repository", "simulated " + shape_.name},
                          {"bytes", have.size() * layers_[layer].piece_bytes},
                          {"bytes_here", here},
                          {"bytes_from_origins", got[member].from_origins},
                          {"bytes_from_peers", here - got[member].from_origins},
                          {"complete", have.all()},
                          {"map", p2p::swarm::piece_map(have)},
                          {"waits_for", ""},
                          {"neighbours", std::move(got[member].neighbours)}});
    }
    hosts.push_back({{"peer_id", name(host)}, {"ip", name(host)}, {"torrents", std::move(torrents)}});
  }
  const double seconds = std::chrono::duration<double>(since_begin).count();
  *recording_ << json{{"seconds", seconds}, {"agents", shape_.hosts}, {"hosts", std::move(hosts)}} << '\n';
}

}  // namespace kraken::swarm_sim
