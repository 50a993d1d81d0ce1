// Bytes: from the uplink of one host, by the link between zones if need be, to the downlink of another.

#include <algorithm>
#include <utility>

#include "tests/sim/swarm/fleet.h"

namespace kraken::swarm_sim {

using namespace std::chrono_literals;
namespace swarm = p2p::swarm;

namespace {

constexpr std::uint8_t kUnderWayMax = 4;
constexpr Duration kTrickles = 100ms;
constexpr Duration kSlowQuantum = 10ms;
constexpr double kCheckedPerNanosecond = 4;  // bytes
constexpr std::uint32_t kFirst = 1U << 31;
constexpr std::uint32_t kLast = 1U << 30;

Duration time_for(std::uint64_t bytes, double per_nanosecond) {
  return Duration(static_cast<Duration::rep>(static_cast<double>(bytes) / per_nanosecond));
}

}  // namespace

std::uint32_t Fleet::pack(Parcel parcel) {
  return parcel.piece | (parcel.first ? kFirst : 0) | (parcel.last ? kLast : 0);
}

Fleet::Parcel Fleet::unpack(std::uint32_t packed) {
  return {.piece = packed & ~(kFirst | kLast), .first = (packed & kFirst) != 0, .last = (packed & kLast) != 0};
}

void Fleet::request(std::uint32_t end, std::uint32_t piece) {
  if (!is_alive(end)) return;
  Host& host = host_of(end);
  host.giver.requested(queue_.now(), ConnectionId(end), piece, member_of(end).swarm.share_of(ConnectionId(end)),
                       layer_of(ends_[end].member).bytes_of(piece), ends_[end].member,
                       member_of(end).swarm.requested(queue_.now(), ConnectionId(end), piece));
  host.giver.awaited(ConnectionId(end), member_of(end).swarm.first_missing_of(ConnectionId(end)));
  give(ends_[end].host);
}

/// Under a limit of the agent's own, nothing queues at the uplink.
std::uint64_t Fleet::backlog(const Host& host) const {
  if (shape_.burst > Duration::zero() || !host.sending || host.giver.waiting() == 0) return 0;
  auto bytes = static_cast<std::uint64_t>(static_cast<double>((host.uplink_free - queue_.now()).count()) * host.up);
  for (const std::uint32_t number : host.uploads) {
    const End& end = ends_[number];
    if (end.under_way < kUnderWayMax)
      bytes += (end.left - (number == host.sending ? 1 : 0)) * layer_of(end.member).quantum_of(end.piece);
  }
  return bytes;
}

void Fleet::give(std::uint32_t number) {
  Host& host = hosts_[number];
  if (host.gone) return;
  for (const swarm::Upload& upload : host.giver.take(queue_.now(), backlog(host))) {
    End& end = ends_[upload.connection.value()];
    end.piece = upload.piece;
    end.left = layer_of(end.member).quanta;
    host.uploads.push_back(upload.connection.value());
  }
  const MonotonicTime next = host.giver.next_tick(queue_.now());
  if (next < host.gives_at) {
    host.gives_at = next;
    queue_.at(next, Kind::kGive, number);
  }
  send(number);
}

/// The next quantum, if the uplink is free and a connection takes it.
void Fleet::send(std::uint32_t number) {
  Host& host = hosts_[number];
  if (host.sending || host.gone) return;
  const auto count = static_cast<std::uint32_t>(host.uploads.size());
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint32_t at = (host.turn + i) % count;
    const std::uint32_t end = host.uploads[at];
    if (!ends_[end].open) {
      host.uploads.erase(host.uploads.begin() + at);
      return send(number);
    }
    if (ends_[end].under_way >= kUnderWayMax) continue;
    host.turn = at + 1;
    host.sending = end;
    const std::uint64_t quantum = layer_of(ends_[end].member).quantum_of(ends_[end].piece);
    // Who waits for the host's own cap is not blocked.
    for (const std::uint32_t other : host.uploads)
      if (ends_[other].under_way < kUnderWayMax)
        host.giver.progress(queue_.now() + time_for(quantum, shape_.bytes_per_second / 1e9), ConnectionId(other));
    if (ends_[end].under_way++ == 0 && shape_.burst == Duration::zero() && time_for(quantum, host.up) > kSlowQuantum)
      queue_.after(shape_.latency, Kind::kBegun, end ^ 1, ends_[end].piece);
    host.uplink_free = std::max(host.uplink_free, queue_.now() - shape_.burst) + time_for(quantum, host.up);
    queue_.at(std::max(host.uplink_free, queue_.now()), Kind::kSent, end);
    return;
  }
}

void Fleet::sent(std::uint32_t number) {
  End& end = ends_[number];
  const std::uint32_t member = end.member;
  Host& host = host_of(number);
  host.sending.reset();
  if (host.gone) return;
  const std::uint64_t quantum = layer_of(member).quantum_of(end.piece);
  host.bytes_given += quantum;
  if (!end.open) return send(end.host);
  const std::uint32_t parcel =
      pack({.piece = end.piece, .first = end.left == layer_of(end.member).quanta, .last = end.left == 1});
  const std::uint32_t from = host.zone;
  const std::uint32_t to = host_of(number ^ 1).zone;
  if (from == to) {
    reach(number ^ 1, parcel);
  } else {
    result_.crossed += static_cast<double>(quantum) / static_cast<double>(shape_.bytes());
    MonotonicTime& free = zone_link_free_[from * shape_.zones + to];
    free = std::max(free, queue_.now()) + time_for(quantum, zone_link_speed_);
    queue_.at(free, Kind::kCrossed, number ^ 1, parcel);
  }
  host.giver.progress(queue_.now(), ConnectionId(number));
  if (--end.left > 0) return send(end.host);
  std::erase(host.uploads, number);
  host.giver.finished(ConnectionId(number));
  members_[member].swarm.gave(queue_.now(), ConnectionId(number), end.piece);
  host.giver.awaited(ConnectionId(number), members_[member].swarm.first_missing_of(ConnectionId(number)));
  settle(member);
}

/// A quantum's first byte is at the receiver's downlink.
void Fleet::reach(std::uint32_t end, std::uint32_t parcel) {
  Host& host = host_of(end);
  const Duration takes =
      time_for(layer_of(ends_[end].member).quantum_of(unpack(parcel).piece), shape_.bytes_per_second / 1e9);
  // It has come at the sender's speed while it was sent; only what others fill of the downlink delays it.
  const MonotonicTime soonest = queue_.now() + shape_.latency;
  host.downlink_free = std::max(host.downlink_free + takes, soonest - std::max(shape_.burst - takes, Duration::zero()));
  queue_.at(std::max(host.downlink_free, soonest), Kind::kArrived, end, parcel);
}

void Fleet::arrived(std::uint32_t number, std::uint32_t packed) {
  End& end = ends_[number];
  End& sender = ends_[number ^ 1];
  if (host_of(number).gone) return;  // nobody acknowledges it
  --sender.under_way;
  if (sender.open && !host_of(number ^ 1).sending) send(sender.host);
  if (!is_alive(number)) return;
  const Parcel parcel = unpack(packed);
  progress(number, parcel.piece);
  if (!parcel.last) return;
  end.begun = false;
  member_of(number).swarm.payload_ends(queue_.now(), ConnectionId(number));
  const auto taken = pack({.piece = parcel.piece, .first = end.taking, .last = false});
  queue_.after(time_for(layer_of(end.member).bytes_of(parcel.piece), kCheckedPerNanosecond), Kind::kChecked, number,
               taken);
}

/// Some bytes of a piece have come.
void Fleet::progress(std::uint32_t number, std::uint32_t piece) {
  End& end = ends_[number];
  Member& member = member_of(number);
  const Duration stood = queue_.now() - std::exchange(member.moved_at, queue_.now());
  if (member.prefix > 0 && !member.swarm.is_verified()) {
    Duration& longest = result_.hosts[end.host - shape_.origins].stood_still;
    longest = std::max(longest, stood);
  }
  swarm::Swarm& swarm = member.swarm;
  const ConnectionId id(number);
  if (!end.begun) end.taking = swarm.payload_begins(queue_.now(), id, piece) == swarm::Payload::kTake;
  end.begun = true;
  swarm.payload_progress(queue_.now(), id);
  if (swarm.has_actions()) settle(end.member);
}

/// A quantum of a slow host takes long, but its receivers always hear a little of it.
void Fleet::trickle(std::uint32_t number) {
  const Host& host = hosts_[number];
  if (host.gone) return;
  for (const std::uint32_t end : host.uploads)
    if (ends_[end].open && ends_[end].under_way <= 1 && is_alive(end ^ 1)) progress(end ^ 1, ends_[end].piece);
  queue_.after(kTrickles, Kind::kTrickle, number);
}

void Fleet::checked(std::uint32_t number, std::uint32_t packed) {
  if (!is_alive(number)) return;
  Member& member = member_of(number);
  const Parcel parcel = unpack(packed);
  if (parcel.first && member.swarm.may_write(ConnectionId(number), parcel.piece)) {
    member.swarm.piece_good(queue_.now(), ConnectionId(number), parcel.piece);
    ++ends_[number].good;
    read_on(member);
  } else {
    member.swarm.payload_dropped(queue_.now(), ConnectionId(number), parcel.piece);
  }
  settle(ends_[number].member);
}

}  // namespace kraken::swarm_sim
