#include "tests/sim/whole/sockets.h"

#include <algorithm>
#include <utility>

#include "tests/sim/whole/process.h"

namespace kraken::sim::whole {

using group::FrameKind;

Sockets::Sockets(Process& process, const std::vector<group::Member>& members) : process_(process) {
  for (const group::Member& member : members) add(member);
}

size_t Sockets::node() const { return process_.node.number(); }

size_t Sockets::add(group::Member member) {
  peers_.push_back({.member = member, .node = node_of(member.label)});
  if (started_) dial_after(peers_.size() - 1, {});
  return peers_.size() - 1;
}

void Sockets::start() {
  started_ = true;
  for (size_t peer = 0; peer < peers_.size(); ++peer)
    if (peers_[peer].node != node()) dial_after(peer, {});
}

void Sockets::close_all() {
  for (const Peer& peer : peers_) {
    if (peer.outbound) send_ordered(*peer.outbound, {});
    if (peer.inbound) reset(*peer.inbound);
  }
}

void Sockets::dial_after(size_t peer, Time delay) {
  process_.later(delay, [this, peer, timer = ++peers_[peer].dial_timer] {
    if (timer == peers_[peer].dial_timer && !peers_[peer].outbound) dial(peer);
  });
}

void Sockets::dial(size_t peer) {
  World& world = process_.world;
  Peer& to = peers_[peer];
  to.backoff = std::clamp(2 * to.backoff, ms(50), ms(to.refused.empty() ? 300 : 1'000));
  const Node& other = *world.nodes[to.node];
  if (!other.up() || !other.process().sockets().started_ || !world.links.open_both(node(), to.node))
    return dial_after(peer, to.backoff);
  connections_.push_back({.sender = *this, .receiver = other.process().sockets(), .at_sender = peer});
  Connection& connection = connections_.back();
  to.outbound = &connection;
  const std::string hello = encode(process_.engine().admission().hello(peer, group::Hello::Purpose::kRaft));
  other.process().later(world.links.arrival(node(), to.node) - world.events.now(),
                        [&connection, hello] { connection.receiver.on_hello(connection, hello); });
  process_.later(ms(1'500), [this, &connection] {
    if (!up(connection.at_sender)) outbound_closed(connection);  // the handshake has timed out
  });
}

void Sockets::on_hello(Connection& connection, const std::string& bytes) {
  process_.engine().admission().on_hello(
      group::decode_hello(bytes).value(), [this, &connection](const group::Welcome& welcome) {
        if (!process_.alive()) return;
        World& world = process_.world;
        Sockets& sender = connection.sender;
        if (welcome.accepted) check_admitted(sender.process_);
        if (connection.broken) return;
        sender.process_.later(
            world.links.arrival(node(), sender.node()) - world.events.now(),
            [&connection, response = encode(welcome)] { connection.sender.on_welcome(connection, response); });
        if (!welcome.accepted) return;
        const auto peer = static_cast<size_t>(std::ranges::find(peers_, sender.node(), &Peer::node) - peers_.begin());
        drop_inbound(peer);
        connection.at_receiver = peer;
        peers_[peer].inbound = &connection;
        if (!peers_[peer].outbound) dial_after(peer, {});
      });
}

void Sockets::on_welcome(Connection& connection, const std::string& bytes) {
  if (peers_[connection.at_sender].outbound != &connection) return;
  process_.engine().admission().on_welcome(connection.at_sender, group::decode_welcome(bytes).value(),
                                           [this, &connection](const Result<>& checked) {
                                             Peer& peer = peers_[connection.at_sender];
                                             if (peer.outbound != &connection || !process_.alive()) return;
                                             peer.refused = checked ? "" : checked.error().detail;
                                             if (!checked) return outbound_closed(connection);
                                             check_admitted(connection.receiver.process_);
                                             peer.up = true;
                                             peer.backoff = ms(25);
                                             process_.engine().on_peer_up(connection.at_sender);
                                           });
}

void Sockets::check_admitted(Process& other) const {
  require(!other.rolled_back, "29 admission", "a node with an older copy of its disk was admitted");
  const group::Identity& identity = other.engine().context().identity;
  const auto stored = process_.node.knows(other.node.number());
  // The record of a process that has ended may already be overwritten.
  require(!other.alive() || (stored && stored->run == identity.run), "29 admission",
          "a peer was admitted before its start was stored");
}

/// Discards what is in flight. Both ends notice.
void Sockets::reset(Connection& connection) {
  if (std::exchange(connection.broken, true)) return;
  World& world = process_.world;
  connection.sender.process_.later(world.delay(ms(1)),
                                   [&connection] { connection.sender.outbound_closed(connection); });
  connection.receiver.process_.later(world.delay(ms(1)),
                                     [&connection] { connection.receiver.inbound_closed(connection); });
}

void Sockets::outbound_closed(Connection& connection) {
  Peer& peer = peers_[connection.at_sender];
  if (peer.outbound != &connection) return;
  reset(connection);
  peer.outbound = nullptr;
  peer.queued.clear();
  dial_after(connection.at_sender, peer.backoff);
  if (std::exchange(peer.up, false)) process_.engine().on_peer_down(connection.at_sender);
}

void Sockets::inbound_closed(Connection& connection) {
  if (peers_[connection.at_receiver].inbound != &connection) return;
  peers_[connection.at_receiver].inbound = nullptr;
  process_.engine().on_peer_down(connection.at_receiver);
}

void Sockets::drop_inbound(size_t peer) {
  if (Connection* connection = std::exchange(peers_[peer].inbound, nullptr)) reset(*connection);
}

void Sockets::drop_outbound(size_t peer) {
  if (peers_[peer].up) reset(*peers_[peer].outbound);
}

bool Sockets::is_filtered(const group::Frame& frame) const {
  const auto kind = process_.world.dropped_kind;
  if (!kind) return false;
  if (frame.kind == FrameKind::kBeats) return kind == Message(raft::BeatReq{}).index();
  return frame.kind == FrameKind::kMessages &&
         std::ranges::count(group::decode_messages(frame.payload).value(), *kind, &Message::index) != 0;
}

/// A reply to an earlier process can reach this one, and must not match any of its requests.
void Sockets::check_request_ids(const group::Frame& frame) {
  if (frame.kind != FrameKind::kRequests || std::exchange(has_sent_request_, true)) return;
  const uint64_t id = group::decode_requests(frame.payload)->front().id;
  require(process_.node.first_request_ids.insert(id).second, "16 sessions", "a request ID is reused after a restart");
}

bool Sockets::send(size_t peer, std::string frames, bool) {
  Peer& to = peers_[peer];
  if (!to.up || !process_.survives(Point::kBeforeSend)) return false;
  World& world = process_.world;
  const Link& quality = world.links.quality;
  bool complete = true;
  for (std::string_view rest = frames; !rest.empty();) {
    const group::FrameHeader header = group::decode_frame_header(rest.substr(0, group::kFrameHeaderBytes)).value();
    const std::string_view bytes = rest.substr(0, group::kFrameHeaderBytes + header.bytes);
    const group::Frame frame{.kind = header.kind, .payload = bytes.substr(group::kFrameHeaderBytes)};
    rest.remove_prefix(bytes.size());
    check_request_ids(frame);
    const bool unreliable = !quality.ordered && frame.kind >= FrameKind::kMessages && frame.kind <= FrameKind::kReplies;
    if (is_filtered(frame) || (unreliable && world.net_random.chance(quality.loss))) {
      complete = false;
    } else if (unreliable && frame.kind != FrameKind::kBeats) {
      send_unordered(*to.outbound, bytes, frame.kind == FrameKind::kMessages);
    } else {
      to.queued += bytes;
    }
  }
  return complete;
}

void Sockets::flush(size_t peer) {
  Peer& to = peers_[peer];
  if (!to.up || !process_.alive()) return;
  World& world = process_.world;
  if (world.links.quality.ordered && world.net_random.chance(world.links.quality.loss)) reset(*to.outbound);
  if (!to.queued.empty()) send_ordered(*to.outbound, std::exchange(to.queued, {}));
  process_.survives(Point::kAfterSend);
}

Sockets::Packet Sockets::packet_for(const Connection& connection, std::string bytes) {
  Links& links = process_.world.links;
  Random& random = process_.world.net_random;
  const bool altered = !bytes.empty() && random.chance(links.quality.corrupt);
  if (altered) bytes[random.below(bytes.size())] ^= static_cast<char>(1 << random.below(8));
  return {.due = links.arrival(node(), connection.receiver.node()), .bytes = std::move(bytes), .altered = altered};
}

void Sockets::send_ordered(Connection& connection, std::string bytes) {
  if (connection.broken) return;
  connection.in_flight.push_back(packet_for(connection, std::move(bytes)));
  if (connection.in_flight.size() == 1)
    process_.world.events.at(connection.in_flight.front().due,
                             [&connection] { connection.receiver.take_next(connection); });
}

void Sockets::send_unordered(Connection& connection, std::string_view bytes, bool may_repeat) {
  World& world = process_.world;
  if (may_repeat && world.net_random.chance(world.links.quality.repeat)) send_unordered(connection, bytes, false);
  Packet packet = packet_for(connection, std::string(bytes));
  Time delay = packet.due - world.events.now();
  if (world.net_random.chance(world.links.quality.overtaken))
    delay += up_to(world.net_random, world.links.quality.slow_max);
  connection.receiver.process_.later(delay, [this, &connection, arrived = std::move(packet)] {
    if (!process_.world.links.cut(node(), connection.receiver.node())) connection.receiver.read(connection, arrived);
  });
}

void Sockets::take_next(Connection& connection) {
  World& world = process_.world;
  const Time now = world.events.now();
  const auto again = [&](Time when) { world.events.at(when, [this, &connection] { take_next(connection); }); };
  for (auto& packets = connection.in_flight; !packets.empty() && !connection.broken; packets.pop_front()) {
    const Packet& packet = packets.front();
    if (packet.due > now) return again(packet.due);
    if (world.links.cut(connection.sender.node(), node()))
      return now - packet.due >= world.options.link.timeout ? reset(connection) : again(now + ms(100));
    if (!process_.alive() || packet.bytes.empty()) return reset(connection);
    if (process_.node.frozen()) return again(process_.node.frozen_until());
    process_.run([&] { read(connection, packet); });
  }
}

void Sockets::read(Connection& connection, const Packet& packet) {
  const size_t peer = connection.at_receiver;
  for (std::string_view rest = packet.bytes; !rest.empty();) {
    if (connection.broken || peers_[peer].inbound != &connection) return;
    const auto frame = group::next_frame(rest);
    if (!frame || !*frame) {
      require(packet.altered, "frames", "an intact frame was rejected");
      process_.world.corrupt_rejected++;
      return reset(connection);
    }
    rest.remove_prefix((*frame)->used);
    require(!packet.altered || !rest.empty(), "frames", "an altered packet was accepted");
    peers_[peer].heard = process_.node.monotonic();
    if (const auto handled = process_.engine().on_frame(peer, (*frame)->kind, (*frame)->payload); !handled)
      violated("frames", handled.error().detail);
  }
}

}  // namespace kraken::sim::whole
