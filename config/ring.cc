#include "config/ring.h"

#include "config/load.h"

namespace kraken::config {

ring::Hash hash_of(const NodeConfig& config) {
  if (config.hashring.hash == "sha256") return ring::Hash::kSha256;
  return config.hashring.hash == "md5" ? ring::Hash::kMd5 : ring::Hash::kMurmur3;
}

Result<ring::Ring> ring_of(const NodeConfig& config) {
  KR_TRY(const auto hashstate, members(config));
  std::vector<ring::Member> nodes;
  for (const Member& member : hashstate)
    nodes.push_back({member.host, member.label, static_cast<double>(member.weight)});
  return ring::Ring::make(std::move(nodes), hash_of(config));
}

}  // namespace kraken::config
