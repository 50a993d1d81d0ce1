#pragma once
// What Swarm keeps of one connection, and the list of them: every message looks one up, so their numbers lie side by
// side. Threads: plain values.

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "src/core/bitfield.h"
#include "src/core/peer.h"
#include "src/core/zone.h"
#include "src/p2p/swarm/options.h"
#include "src/p2p/swarm/recent_sum.h"

namespace kraken::p2p::swarm {

struct Outstanding {
  std::uint32_t piece;
  MonotonicTime since;
};

/// What is known about the way to a peer when a blob's handshake ends.
struct Path {
  Duration round_trip{};  // without queueing
  Zone zone = {};         // the peer's, if its ID has none
  std::uint32_t requests_max = kLegacyRequestsMax;
  std::uint32_t in_transit = 0;  // pieces, by what the previous blob reached
  std::uint32_t run_max = 1;     // as in Swarm::set_run_max
};

struct alignas(64) Connection {
  // What every piece and every announced piece looks at shares one line of the processor's cache.
  Bitfield bitfield;
  MonotonicTime heard{};            // anything at all
  std::uint32_t useful_pieces = 0;  // it has and this host needs
  std::uint32_t first_missing = 0;  // in its bitfield
  std::uint32_t asked = 0;          // outstanding.size()
  std::uint8_t in_transit = 0;      // requests beyond its share, to cover the round trip
  std::uint8_t run = 1;             // adjacent pieces that count as one request
  bool origin = false;              // a node that seeds; one that downloads counts as an agent
  bool is_far = false;              // in another zone
  bool done = false;                // it said that it has everything; a full bitfield may still be under way to it
  bool erred = false;               // it took back a piece that it had shown
  bool suspect = false;             // silent: gets no requests until it is heard or the limit has passed
  bool slow = false;  // it took too long for a piece: asked only where nobody else has any, until it has rested

  std::vector<Outstanding> outstanding;
  bool outgoing = false;
  std::uint32_t in_transit_max = 0;
  MonotonicTime paid{};                        // bytes of a piece
  MonotonicTime last_piece{};                  // one of its pieces was good
  MonotonicTime last_payload_began{};          // of those that have ended
  std::optional<MonotonicTime> payload_since;  // bytes of a piece are coming, wanted or not
  std::optional<std::uint32_t> receiving;
  std::vector<std::uint32_t> owed;  // taken away from it, and not answered since
  std::uint32_t timeouts = 0;       // since it last began a piece
  std::uint32_t spared = 0;         // requests that went to an agent instead, since its last piece
  bool misses_cancels = false;      // it has sent what was taken away from it, as stock always does
  MonotonicTime suspect_since{};
  MonotonicTime rests_until{};
  MonotonicTime passed_over_until{};  // it ignored an offer (offers.h)
  Duration round_trip{};              // without queueing
  RecentSum delivered;                // pieces per round trip
  PeerId peer_id;

  static constexpr std::uint32_t kShareMax = 6;

  void set_path(MonotonicTime now, const Path& path) {
    round_trip = path.round_trip;
    in_transit_max = std::clamp(path.requests_max, kLegacyRequestsMax, kRequestsMax) - kShareMax;
    in_transit = static_cast<std::uint8_t>(std::min(path.in_transit, in_transit_max));
    delivered.add(now, round_trip, in_transit / 2.0);
  }
  /// The window is twice what arrives in a round trip, so it grows until the link limits the rate.
  void count_delivery(MonotonicTime now, std::uint32_t pieces) {
    const Duration loaded = 3 * round_trip;  // with the queues of busy links
    in_transit = static_cast<std::uint8_t>(std::min<double>(2 * delivered.at(now, loaded), in_transit_max));
    delivered.add(now, loaded, pieces);
  }
  /// Requests that wait at the peer, roughly.
  std::uint32_t queued() const {
    const std::uint32_t pieces = asked - std::min<std::uint32_t>(asked, in_transit);
    return run == 1 ? pieces : (pieces + run - 1) / run;
  }
  /// How many more pieces the peer lets wait.
  std::uint32_t room() const { return in_transit_max + kShareMax - std::min(asked, in_transit_max + kShareMax); }
  bool has_more_requests_than(std::uint32_t limit) const { return asked > limit * run; }
  void add_request(MonotonicTime now, std::uint32_t piece) {
    outstanding.push_back({piece, now});
    ++asked;
  }
  void forget_request(std::uint32_t piece) {
    std::erase_if(outstanding, [&](const Outstanding& request) { return request.piece == piece; });
    asked = static_cast<std::uint32_t>(outstanding.size());
  }
  /// What was cancelled in time is never answered, so the oldest makes room.
  void add_owed(std::uint32_t piece) {
    constexpr std::size_t kOwedMax = std::size_t{2} * kRequestsMax;
    if (owed.size() == kOwedMax) owed.erase(owed.begin());
    owed.push_back(piece);
  }
  bool is_leecher() const { return !done && !origin; }
  /// The node that a growing blob comes from.
  bool is_source() const { return !done && origin; }
  bool trusted() const { return !suspect && !slow; }
  bool useful() const { return useful_pieces > 0 && trusted(); }
};

/// A few dozen things by connection, in order of their numbers. Adding and erasing move what lies behind.
template <class T>
class ByConnection {
 public:
  std::size_t size() const { return ids_.size(); }
  bool empty() const { return ids_.empty(); }
  ConnectionId id(std::size_t at) const { return ids_[at]; }
  T& operator[](std::size_t at) { return things_[at]; }
  const T& operator[](std::size_t at) const { return things_[at]; }

  T* find(ConnectionId id) {
    const std::size_t at = place(id);
    return at < size() ? &things_[at] : nullptr;
  }
  const T* find(ConnectionId id) const {
    const std::size_t at = place(id);
    return at < size() ? &things_[at] : nullptr;
  }
  /// REQUIRES: `id` is not there.
  T& add(ConnectionId id, T thing) {
    const auto before = std::ranges::upper_bound(ids_, id) - ids_.begin();
    ids_.insert(ids_.begin() + before, id);
    return *things_.insert(things_.begin() + before, std::move(thing));
  }
  std::optional<T> extract(ConnectionId id) {
    const std::size_t at = place(id);
    if (at == size()) return std::nullopt;
    std::optional<T> out = std::move(things_[at]);
    ids_.erase(ids_.begin() + static_cast<std::ptrdiff_t>(at));
    things_.erase(things_.begin() + static_cast<std::ptrdiff_t>(at));
    return out;
  }

 private:
  /// size() if it is not there. So few are counted sooner than searched: there is no branch to guess.
  std::size_t place(ConnectionId id) const {
    std::uint32_t before = 0;
    for (const ConnectionId other : ids_) before += other.value() < id.value() ? 1 : 0;
    return before < size() && ids_[before] == id ? before : size();
  }

  std::vector<T> things_;
  boost::container::small_vector<ConnectionId, 24> ids_;
};

}  // namespace kraken::p2p::swarm
