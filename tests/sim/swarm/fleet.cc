#include "tests/sim/swarm/fleet.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <span>
#include <utility>

#include "config/config.h"
#include "src/core/metainfo.h"
#include "src/core/zone.h"
#include "src/node/tracker/handout.h"

namespace kraken::swarm_sim {

using namespace std::chrono_literals;
namespace swarm = p2p::swarm;

namespace {

constexpr MonotonicTime kBegin = 1000s;      // zero means "never" to some
constexpr Duration kTrackerTakes = 750us;    // each way, besides the latency
constexpr Duration kHandshakeTakes = 250us;  // besides two round trips
constexpr Duration kCompletionDelay = 2s;    // agents report completed layers in batches
constexpr Duration kDialTimeout = 5s;
constexpr std::size_t kHandedOut = 50;
constexpr std::size_t kAgentsPerBlob = 8;
constexpr std::size_t kContactsMax = 64;
constexpr Duration kAnnounceInterval = 3s;
constexpr std::uint32_t kReader = 1;
constexpr std::size_t kHotBytes = 384;  // of a Swarm

PeerId make_id(Rng& rng, std::uint32_t number) {
  PeerId::Raw raw{};
  for (auto& byte : raw) byte = static_cast<std::uint8_t>(rng.next());
  std::memcpy(raw.data() + 16, &number, sizeof number);
  return PeerId(raw);
}

tracker::PeerIndexOptions index_options(std::uint64_t seed) {
  tracker::PeerIndexOptions options;
  options.pending_max = 0;  // there is no log
  options.seed = seed;
  return options;
}

std::uint32_t number_of(const PeerId& id) {
  std::uint32_t number = 0;
  std::memcpy(&number, id.raw().data() + 16, sizeof number);
  return number;
}

}  // namespace

Fleet::Fleet(Shape shape, std::uint64_t seed)
    : shape_(std::move(shape)),
      rng_(seed),
      queue_(kBegin),
      clock_(queue_),
      index_(index_options(rng_.next()), clock_),
      zone_link_free_(std::size_t{shape_.zones} * shape_.zones),
      zone_link_speed_(shape_.between_zones * shape_.bytes_per_second / 1e9 * shape_.hosts / shape_.zones) {
  const auto lengths = PieceLengths::make(config::NodeConfig().metainfogen.piece_lengths).value();
  for (const std::uint64_t bytes : shape_.layers) {
    InfoHash::Raw raw{};
    raw[0] = static_cast<std::uint8_t>(layers_.size());
    const bool is_direct = bytes <= config::AgentConfig().agent.direct_max;
    const std::uint64_t piece_bytes = is_direct                ? bytes
                                      : shape_.piece_bytes > 0 ? shape_.piece_bytes
                                                               : lengths.of(bytes);
    const auto pieces = static_cast<std::uint32_t>((bytes + piece_bytes - 1) / piece_bytes);
    layers_.push_back({.infohash = InfoHash(raw),
                       .bytes = bytes,
                       .piece_bytes = piece_bytes,
                       .quanta = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(piece_bytes >> 19, 1, 4)),
                       .is_direct = is_direct,
                       .pieces = pieces,
                       .first_pieces = static_cast<std::uint32_t>(std::ceil(pieces * shape_.first_share)),
                       .holders = {}});
  }
  const std::uint32_t all = shape_.origins + shape_.hosts + shape_.departed_seeders;
  hosts_.reserve(all);
  members_.reserve(all * layers_.size());
  for (std::uint32_t number = 0; number < all; ++number) add_host(number);
  if (shape_.restart_at) queue_.at(kBegin + *shape_.restart_at, Kind::kRestart, 0);
}

void Fleet::add_host(std::uint32_t number) {
  const bool origin = number < shape_.origins;
  Host& host = hosts_.emplace_back();
  const bool says_zone = shape_.zones > 1 && shape_.knows_zones && !origin;
  host.id = in_zone(make_id(rng_, number), says_zone ? std::to_string(number % shape_.zones) : "");
  host.giver = swarm::Giver(shape_.giver);
  host.origin = origin;
  host.up = shape_.bytes_per_second / 1e9;
  const bool reads = !origin && rng_.chance(shape_.readers);
  const bool holds = origin && !is_cold();
  for (Layer& layer : layers_) {
    members_.push_back(
        {.swarm = swarm::Swarm(shape_.swarm, host.id, Bitfield(layer.pieces, holds), holds, !origin, rng_.next()),
         .host = number,
         .reads = reads,
         .handed_out = {}});
    if (holds || (origin && members_.size() - 1 == source_of(static_cast<std::uint32_t>(&layer - layers_.data()))))
      layer.holders.push_back({host.id, "host", 1, true, true});
  }
  if (origin) {
    host.joined = true;
    return;
  }
  if (number >= shape_.origins + shape_.hosts) {
    host.gone = true;
    host.silent = number % 2 == 0;
    for (const Layer& layer : layers_) index_.announce(layer.infohash, {}, {host.id, "host", 1, false, true}, 0);
    return;
  }
  host.missing = static_cast<std::uint32_t>(layers_.size());
  host.zone = number % shape_.zones;
  ++unfinished_;
  plan(number);
}

/// When it joins, and what will go wrong with it.
void Fleet::plan(std::uint32_t number) {
  Outcome outcome;
  outcome.zone = hosts_[number].zone;
  outcome.late = rng_.chance(shape_.late);
  const auto within = [&](Duration span) {
    return Duration(static_cast<Duration::rep>(rng_.unit() * static_cast<double>(span.count())));
  };
  outcome.joined = within(outcome.late ? shape_.late_within : shape_.joins_within);
  queue_.at(kBegin + outcome.joined, Kind::kJoin, number);
  const double luck = rng_.unit();
  outcome.vanished = luck < shape_.vanish;
  if (luck < shape_.vanish + shape_.slow) {
    const std::chrono::duration<double> floor(static_cast<double>(shape_.bytes()) / shape_.bytes_per_second);
    outcome.changed_at = outcome.joined + within(std::chrono::duration_cast<Duration>(floor));
    hosts_[number].silent = rng_.chance(0.5);
    queue_.at(kBegin + outcome.changed_at, Kind::kChange, number);
  }
  result_.hosts.push_back(outcome);
}

Measured Fleet::run(Duration limit) {
  Queue::Event event{};
  while (unfinished_ > 0 && queue_.next(event) && queue_.now() - kBegin <= limit) {
    ++result_.events;
    happen(event);
    if (queue_.now() >= look_at_) write_look(queue_.now() - kBegin);
  }
  if (recording_ != nullptr) write_look(queue_.now() - kBegin);
  std::uint64_t given = 0;
  for (std::uint32_t i = 0; i < shape_.origins; ++i) given += hosts_[i].bytes_given;
  result_.copies = static_cast<double>(given) / static_cast<double>(shape_.bytes());
  for (const Member& member : members_) {
    result_.discarded += member.swarm.stats().discarded_pieces;
    result_.taken_away += member.swarm.stats().taken_away;
  }
  result_.connections = ends_.size() / 2;
  return std::move(result_);
}

void Fleet::happen(const Queue::Event& event) {
  const auto [when, kind, a, b] = event;
  switch (kind) {
    case Kind::kJoin:
      return join(a);
    case Kind::kNextLayer:
      return pull_next_layer(a);
    case Kind::kTick:
      return tick(a);
    case Kind::kGive:
      hosts_[a].gives_at = MonotonicTime::max();
      return give(a);
    case Kind::kChange:
      return change(a);
    case Kind::kTrickle:
      return trickle(a);
    case Kind::kAnnounce:
      return announce(a, b != 0);
    case Kind::kHandout:
      if (hosts_[members_[a].host].gone) return;
      members_[a].swarm.handout(
          queue_.now(), members_[a].handed_out, kAnnounceInterval,
          goes_with_image(members_[a]) ? hosts_[members_[a].host].contacts : std::vector<PeerInfo>());
      return settle(a);
    case Kind::kDial:
      return dial(a, b);
    case Kind::kDialLost:
      members_[a].swarm.dial_failed(queue_.now(), hosts_[members_[b].host].id, swarm::DialFailure::kFailed);
      return settle(a);
    case Kind::kHangUp:
      return forget_end(a);
    case Kind::kRequest:
      return request(a, b);
    case Kind::kCancel:
      if (is_alive(a)) host_of(a).giver.cancelled(ConnectionId(a), b);
      return;
    case Kind::kComplete:
      if (!is_alive(a)) return;
      member_of(a).swarm.peer_complete(queue_.now(), ConnectionId(a));
      return settle(ends_[a].member);
    case Kind::kNews:
      return hear(a);
    case Kind::kSent:
      return sent(a);
    case Kind::kBegun:
      if (is_alive(a)) progress(a, b);
      return;
    case Kind::kCrossed:
      return reach(a, b);
    case Kind::kArrived:
      return arrived(a, b);
    case Kind::kChecked:
      return checked(a, b);
    case Kind::kGrow:
      return grow(a);
    case Kind::kPoll:
      return poll(a);
    case Kind::kRestart:
      return restart_nodes();
    case Kind::kFetched:
    case Kind::kFetchFailed:
      return fetch_ended(a, b, kind == Kind::kFetched && nodes_are_up());
  }
}

// --- hosts

void Fleet::join(std::uint32_t number) {
  hosts_[number].joined = true;
  for (std::uint32_t i = 0; i < shape_.parallel; ++i) pull_next_layer(number);
}

void Fleet::pull_next_layer(std::uint32_t host) {
  if (hosts_[host].gone || hosts_[host].next_layer == layers_.size()) return;
  const auto number = static_cast<std::uint32_t>(host * layers_.size() + hosts_[host].next_layer++);
  Member& member = members_[number];
  const Layer& layer = layer_of(number);
  member.read_at = queue_.now();
  if (layer.is_direct) return fetch(number, 0);
  if (member.reads) member.swarm.reader_at(queue_.now(), kReader, 0);
  if (layer.first_pieces > 0) member.swarm.reader_wants(kReader, 0, layer.first_pieces);
  member.swarm.start(queue_.now());
  if (is_cold()) begin_cold(number);
  settle(number);
}

void Fleet::change(std::uint32_t number) {
  Host& host = hosts_[number];
  Outcome& outcome = result_.hosts[number - shape_.origins];
  if (!outcome.vanished) {
    host.up *= shape_.slow_to;
    return trickle(number);
  }
  if (host.missing > 0) --unfinished_;
  for (std::uint32_t end = 0; end < ends_.size(); ++end) {
    if (!ends_[end].open || ends_[end].host != number) continue;
    ends_[end].gone = true;
    if (!host.silent) queue_.after(shape_.latency, Kind::kHangUp, end ^ 1);
  }
  host.gone = true;
}

void Fleet::tick(std::uint32_t number) {
  Member& member = members_[number];
  member.ticks = false;
  if (hosts_[member.host].gone) return;
  member.swarm.tick(queue_.now());
  settle(number);
}

void Fleet::settle(std::uint32_t number) {
  Member& member = members_[number];
  for (member.swarm.take(actions_); !actions_.empty(); member.swarm.take(actions_)) {
    for (const swarm::Action& action : actions_) carry_out(number, action);
    open_note_ = UINT32_MAX;
  }
  if (member.swarm.has_all() && !member.swarm.is_verified() && !hosts_[member.host].origin) {
    complete(number);
    return settle(number);
  }
  if (!member.ticks && member.swarm.next_tick() != MonotonicTime::max()) {
    member.ticks = true;
    queue_.at(std::max(member.swarm.next_tick(), queue_.now()), Kind::kTick, number);
  }
  give(member.host);
  if (!is_cold() && shape_.first_share == 0) pace_next_layer(number);
}

/// As p2p::Sessions does.
void Fleet::pace_next_layer(std::uint32_t number) {
  const Member& member = members_[number];
  const std::size_t end = member.host * layers_.size() + hosts_[member.host].next_layer;
  if (number + 1 >= end) return;
  const std::uint32_t ahead = member.queued_ahead + member.swarm.queued();
  if (std::exchange(members_[number + 1].queued_ahead, ahead) == ahead) return;
  p2p::swarm::Swarm& later = members_[number + 1].swarm;
  later.set_queued_ahead(queue_.now(), ahead);
  later.has_actions() ? settle(number + 1) : pace_next_layer(number + 1);
}

void Fleet::complete(std::uint32_t number) {
  Member& member = members_[number];
  member.swarm.verified(queue_.now());
  Outcome& outcome = result_.hosts[member.host - shape_.origins];
  if (number % layers_.size() == 0) outcome.first_layer = queue_.now() - kBegin - outcome.joined;
  if (--hosts_[member.host].missing > 0) return queue_.after(shape_.latency, Kind::kNextLayer, member.host);
  outcome.completed = queue_.now() - kBegin - outcome.joined;
  --unfinished_;
}

void Fleet::read_on(Member& member) {
  if (!member.reads) return;
  const std::uint32_t before = std::exchange(member.prefix, member.swarm.have().first_missing(member.prefix));
  if (member.prefix == before) return;
  member.swarm.reader_at(queue_.now(), kReader, member.prefix);
  const Layer& layer = layer_of(static_cast<std::uint32_t>(&member - members_.data()));
  const std::uint32_t first = layer.first_pieces;
  Outcome& outcome = result_.hosts[member.host - shape_.origins];
  MonotonicTime since = std::exchange(member.read_at, queue_.now());
  outcome.waited_behind = std::max(outcome.waited_behind, queue_.now() - since);
  // A later layer yields on purpose, so its wait counts in full only once the earlier ones are complete.
  for (const Member* earlier = &member - (&member - members_.data()) % std::ssize(layers_); earlier < &member;
       ++earlier)
    since = std::max(since, earlier->swarm.has_all() ? earlier->read_at : queue_.now());
  outcome.waited = std::max(outcome.waited, queue_.now() - since);
  const std::chrono::duration<double> hashing(static_cast<double>((member.prefix - before) * layer.piece_bytes) /
                                              shape_.hashed_per_second);
  member.hashed_at = std::max(member.hashed_at, queue_.now()) + std::chrono::duration_cast<Duration>(hashing);
  outcome.hashed = std::max(outcome.hashed, member.hashed_at - kBegin - outcome.joined);
  if (before < first && member.prefix >= first) outcome.started = queue_.now() - kBegin - outcome.joined;
}

void Fleet::carry_out(std::uint32_t number, const swarm::Action& action) {
  if (const auto* have = std::get_if<swarm::SendHave>(&action)) {
    tell(have->connection.value() ^ 1, have->piece);
  } else if (const auto* request = std::get_if<swarm::SendRequest>(&action)) {
    const std::uint32_t end = request->connection.value() ^ 1;
    queue_.after(shape_.latency, Kind::kRequest, end, request->piece);
  } else if (const auto* cancel = std::get_if<swarm::SendCancel>(&action)) {
    const std::uint32_t end = cancel->connection.value() ^ 1;
    queue_.after(shape_.latency, Kind::kCancel, end, cancel->piece);
  } else if (const auto* complete = std::get_if<swarm::SendComplete>(&action)) {
    const std::uint32_t end = complete->connection.value() ^ 1;
    queue_.after(shape_.latency, Kind::kComplete, end);
  } else if (const auto* close = std::get_if<swarm::Close>(&action)) {
    hang_up(close->connection.value());
  } else if (const auto* dial = std::get_if<swarm::Dial>(&action)) {
    const std::size_t layer = number % layers_.size();
    const auto to = static_cast<std::uint32_t>(number_of(dial->peer.peer_id) * layers_.size() + layer);
    const bool is_reused = !hosts_[members_[number].host].idle.extract(members_[to].host).empty();
    queue_.after(kHandshakeTakes + (is_reused ? 2 : 4) * shape_.latency, Kind::kDial, number, to);
  } else if (const auto* announce = std::get_if<swarm::Announce>(&action)) {
    Member& member = members_[number];
    ++member.announces;
    const bool is_known = goes_with_image(member) && hosts_[member.host].image;
    queue_.after(announce->complete ? kCompletionDelay
                 : is_known         ? 0s
                                    : kTrackerTakes + shape_.latency,
                 Kind::kAnnounce, number, announce->complete ? 1 : 0);
  } else if (const auto* wanted = std::get_if<swarm::FetchPiece>(&action)) {
    fetch(number, wanted->piece);
  }
}

// --- the tracker

bool Fleet::goes_with_image(const Member& member) const { return member.announces == 1 && !is_cold(); }

void Fleet::announce(std::uint32_t number, bool complete) {
  Member& member = members_[number];
  if (!nodes_are_up()) return member.swarm.announce_failed(queue_.now());
  const Layer& layer = layers_[number % layers_.size()];
  const PeerInfo self{hosts_[member.host].id, "host", 1, false, complete};
  const Zone zone = Zone::of(self.peer_id);
  const auto enter = [&](const InfoHash& swarm) {
    auto handout = index_.announce(swarm, {}, self, complete ? 0 : tracker::sample_size(zone, kHandedOut));
    tracker::keep_near(handout.peers, zone, kHandedOut);
    return handout;
  };
  if (!goes_with_image(member)) {
    member.handed_out = tracker::peers_for_ours(enter(layer.infohash), layer.holders);
    if (!complete) queue_.after(kTrackerTakes + shape_.latency, Kind::kHandout, number);
    return;
  }
  auto& image = hosts_[member.host].image;
  queue_.after(image ? 0s : kTrackerTakes + shape_.latency, Kind::kHandout, number);
  if (!image) image = enter(InfoHash(InfoHash::Raw{0, 1}));
  auto others = index_.sample(layer.infohash, self.peer_id, tracker::sample_size(zone, kAgentsPerBlob));
  tracker::keep_near(others.peers, zone, kAgentsPerBlob);
  others.peers_known = std::max(others.peers_known, image->peers_known);
  member.handed_out = image->peers;
  std::ranges::move(tracker::peers_for_ours(std::move(others), layer.holders), std::back_inserter(member.handed_out));
}

// --- connections

void Fleet::meet(std::uint32_t host, std::uint32_t other) {
  if (hosts_[other].origin || layers_.size() == 1) return;
  auto& contacts = hosts_[host].contacts;
  const PeerInfo peer{hosts_[other].id, "host", 1, false, false};
  std::erase(contacts, peer);
  if (contacts.size() == kContactsMax) contacts.erase(contacts.begin());
  contacts.push_back(peer);
}

void Fleet::dial(std::uint32_t from, std::uint32_t to) {
  Member& opener = members_[from];
  Member& acceptor = members_[to];
  const Host& here = hosts_[opener.host];
  const Host& there = hosts_[acceptor.host];
  if (here.gone) return;
  const bool is_closed = there.origin && !(nodes_are_up() && shape_.nodes_accept_peers);
  if (there.gone || is_closed) return queue_.after(there.silent ? kDialTimeout : 0s, Kind::kDialLost, from, to);
  const auto end = static_cast<std::uint32_t>(ends_.size());
  ends_.push_back({.member = to, .host = acceptor.host});
  ends_.push_back({.member = from, .host = opener.host});
  const PeerInfo opener_info{here.id, "host", 0, false, false};
  const swarm::Path path{.round_trip = 2 * shape_.latency, .requests_max = swarm::kRequestsMax};
  meet(acceptor.host, opener.host);
  const bool has_blob = there.origin || acceptor.announces > 0;
  if (!has_blob ||
      !acceptor.swarm.connected(queue_.now(), ConnectionId(end), opener_info, false, opener.swarm.have(), path)) {
    hosts_[opener.host].idle.insert(acceptor.host);
    ends_.resize(end);
    opener.swarm.dial_failed(queue_.now(), there.id, swarm::DialFailure::kRefused);
    return settle(from);
  }
  meet(opener.host, acceptor.host);
  const PeerInfo acceptor_info{there.id, "host", 1, there.origin, there.origin || acceptor.swarm.is_verified()};
  if (!opener.swarm.connected(queue_.now(), ConnectionId(end + 1), acceptor_info, true, acceptor.swarm.shown(), path))
    hang_up(end + 1);
  settle(to);
  settle(from);
}

void Fleet::hang_up(std::uint32_t end) {
  if (!ends_[end].open) return;
  if (ends_[end ^ 1].open) host_of(end | 1).idle.insert(ends_[end & ~1U].host);
  ends_[end].open = false;
  host_of(end).giver.disconnected(ConnectionId(end));
  queue_.after(shape_.latency, Kind::kHangUp, end ^ 1);
}

/// The other side has closed.
void Fleet::forget_end(std::uint32_t end) {
  if (!is_alive(end)) return;
  ends_[end].open = false;
  host_of(end).giver.disconnected(ConnectionId(end));
  member_of(end).swarm.disconnected(queue_.now(), ConnectionId(end));
  settle(ends_[end].member);
}

void Fleet::tell(std::uint32_t end, std::uint32_t piece) {
  if (open_note_ == UINT32_MAX || notes_[open_note_].piece != piece ||
      notes_[open_note_].count == notes_[open_note_].ends.size()) {
    if (free_notes_.empty()) {
      free_notes_.push_back(static_cast<std::uint32_t>(notes_.size()));
      notes_.emplace_back();
    }
    open_note_ = free_notes_.back();
    free_notes_.pop_back();
    notes_[open_note_].piece = piece;
    notes_[open_note_].count = 0;
    queue_.after(shape_.latency, Kind::kNews, open_note_);
  }
  Note& note = notes_[open_note_];
  note.ends[note.count++] = end;
}

void Fleet::hear(std::uint32_t number) {
  const Note note = notes_[number];
  free_notes_.push_back(number);
  // A fleet is far larger than any cache, so what all who hear it will look at is fetched from memory at once.
  const auto ends = std::span(note.ends).first(note.count);
  for (const std::uint32_t end : ends) {
    const auto* begin = reinterpret_cast<const char*>(&member_of(end).swarm);
    for (std::size_t at = 0; at < kHotBytes; at += 64) __builtin_prefetch(begin + at);
    __builtin_prefetch(&host_of(end).giver);
  }
  for (const std::uint32_t end : ends) {
    member_of(end).swarm.prefetch(ConnectionId(end));
    host_of(end).giver.prefetch();
  }
  for (const std::uint32_t end : ends) member_of(end).swarm.prefetch(ConnectionId(end), note.piece);
  for (const std::uint32_t end : ends) {
    if (!is_alive(end)) continue;
    const ConnectionId id(end);
    swarm::Swarm& swarm = member_of(end).swarm;
    swarm::Giver& giver = host_of(end).giver;
    swarm.peer_has(queue_.now(), id, note.piece);
    giver.share_changed(id, swarm.share_of(id));
    if (const auto first = swarm.first_missing_of(id); first > note.piece) giver.awaited(id, first);
    if (swarm.has_actions()) settle(ends_[end].member);
  }
}

}  // namespace kraken::swarm_sim
