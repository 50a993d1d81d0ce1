#include "src/node/tracker/cluster.h"

#include <algorithm>

#include "src/node/blobs/backends/backend_cache.h"
#include "src/node/blobs/reading/describer.h"
#include "src/node/blobs/backends/reader.h"
#include "src/net/deadline.h"

namespace kraken::tracker {

ClusterHolders::ClusterHolders(Options options, const ring::CurrentRing& ring, ring::Addresses addresses,
                               metadata::Client& metadata, std::function<bool(const std::string& label)> healthy,
                               const Clock& clock)
    : options_(options), ring_(ring), addresses_(std::move(addresses)), metadata_(metadata), healthy_(std::move(healthy)),
      clock_(clock) {}

std::vector<PeerInfo> ClusterHolders::peers_of(const std::vector<std::string>& labels) const {
  std::vector<PeerInfo> peers;
  for (const bool only_healthy : {true, false}) {
    for (const auto& label : labels) {
      const auto at = addresses_(label);
      if (!at || (only_healthy && healthy_ && !healthy_(label))) continue;
      peers.push_back(PeerInfo{peer_id_of_address(at->host, at->port), at->host, at->port, true, true});
    }
    // Nobody seems up: this node may be the one that is cut off, so whoever asks may try.
    if (!peers.empty()) break;
  }
  return peers;
}

net::Task<std::vector<PeerInfo>> ClusterHolders::holders(Digest digest) {
  const auto now = clock_.monotonic();
  const WallTime wall = clock_.wall();
  if (const auto found = known_.find(digest.hex(), wall); found && (*found)->until > now) co_return peers_of((*found)->labels);
  Known known;
  known.until = now + options_.keep;
  auto reading = metadata_.blobs.get(digest, false, metadata::Read::kLocal);
  const auto record = co_await net::with_deadline(options_.read_deadline, std::move(reading), "holders");
  if (record && record->readable()) {
    for (const auto& label : ring_.get()->order(digest.shard_id())) {
      const bool holds = std::ranges::any_of(
          record->row->holders, [&label](const auto& holder) { return holder.label == label && !holder.suspect; });
      if (holds) known.labels.push_back(label);
    }
  }
  if (known.labels.empty()) known.labels = ring_.get()->owners(digest, options_.max_replica);
  auto peers = peers_of(known.labels);
  known_.add(digest.hex(), std::make_shared<const Known>(std::move(known)), wall + options_.keep, wall);
  co_return peers;
}

std::vector<PeerInfo> ClusterHolders::of_growing(const std::vector<std::string>& labels) const {
  std::vector<PeerInfo> peers;
  for (const std::string& label : labels)
    if (const auto at = addresses_(label)) peers.push_back({peer_id_of_address(at->host, at->port), at->host, at->port, true, label == labels.front()});
  return peers;
}

bool ClusterHolders::is_in_zone(const PeerInfo& holder, Zone zone) const {
  if (!zone.is_known()) return false;
  const std::lock_guard lock(mutex_);
  const auto found = zones_.find(holder.peer_id);
  return found != zones_.end() && found->second == zone;
}

bool ClusterHolders::set_zone(const std::string& label, Zone zone) {
  const auto at = addresses_(label);
  const std::lock_guard lock(mutex_);
  if (zones_.size() >= options_.zones_max) zones_.clear();
  return at && std::exchange(zones_[peer_id_of_address(at->host, at->port)], zone) != zone;
}

ClusterMetaInfo::ClusterMetaInfo(blobs::Service& blobs, const content::Store& store)
    : blobs_(blobs), store_(store) {}

net::Task<std::shared_ptr<const CachedMetaInfo>> ClusterMetaInfo::metainfo(content::Permit permit, Digest digest) {
  KR_CO_TRY(const content::Checked blob, store_.check(permit, digest));
  KR_CO_TRY(const bool is_here, co_await blobs_.reader.admit(blob));
  if (!is_here) KR_CO_CHECK(co_await blobs_.cache.refresh(permit.name(), digest, blobs::kRefreshMin));
  KR_CO_TRY(auto known, co_await known_metainfo(blob));
  // Nobody could give it: whoever asks waits, or reads it as it comes.
  const auto is_evicted = co_await blobs_.cache.is_only_elsewhere(digest);
  if (is_evicted && *is_evicted) KR_CO_CHECK(co_await blobs_.cache.refresh(permit.name(), digest, blobs::kRefreshMin));
  co_return known;
}

net::Task<MetaInfoSource::Described> ClusterMetaInfo::describe(content::Permit permit, Digest digest, HashQuery query) {
  KR_CO_CHECK(store_.check(permit, digest));
  Described described;
  KR_CO_TRY(described.info, co_await blobs_.describer.describe(permit.name(), digest, query));
  if (described.info.growth) described.nodes = blobs_.describer.swarm_nodes(described.info);
  co_return described;
}

net::Task<MetaInfoSource::Blob> ClusterMetaInfo::at_hand(content::Permit permit, Digest digest, std::uint64_t content_max, bool with_hashes) {
  constexpr auto kStale = content::Consistency::kStale;
  KR_CO_TRY(const content::Checked checked, store_.check(permit.narrowed(), digest));
  KR_CO_TRY(const auto row, co_await blobs_.reader.record(checked, kStale));
  KR_CO_TRY(const bool is_evicted, co_await blobs_.cache.is_only_elsewhere(digest));
  if (is_evicted) co_return fail(Code::kNotFound, "no node holds {}", digest.str());
  Blob blob;
  KR_CO_TRY(blob.metainfo, co_await known_metainfo(checked));
  if (with_hashes && row.size > content_max) {
    KR_CO_TRY(const TorrentInfo info, co_await blobs_.describer.describe_stored(digest, row));
    blob.hashed_json = info.json();
  }
  if (row.size > content_max) co_return blob;
  KR_CO_TRY(const auto source, co_await store_.open(checked.permit, digest, {.from = content::ReadOptions::From::kStored, .consistency = kStale}));
  KR_CO_TRY(blob.content, co_await content::read_all(*source, content_max));
  co_return blob;
}

net::Task<std::shared_ptr<const CachedMetaInfo>> ClusterMetaInfo::known_metainfo(content::Checked blob) {
  const Digest& digest = blob.digest;
  if (auto cached = known_.find(digest.hex(), WallTime())) co_return *std::move(cached);
  auto known = co_await blobs_.reader.metainfo(digest);
  if (!known) {
    KR_CO_CHECK(co_await blobs_.reader.fetch(blob, known.error(), Duration::zero()));
    KR_CO_TRY(known, co_await blobs_.reader.metainfo(digest));
  }
  const auto kept = std::make_shared<const CachedMetaInfo>((*known)->metainfo, (*known)->metainfo.infohash(), (*known)->json);
  known_.add(digest.hex(), kept, WallTime::max(), WallTime());
  co_return kept;
}

}  // namespace kraken::tracker
