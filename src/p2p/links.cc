#include <algorithm>

#include "src/base/assert.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/io.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t kHandshakesMax = 256;
constexpr std::uint64_t kWorthALoopBytes = 512 * 1024;  // shorter pieces cost less to copy than to hand to another loop
constexpr std::size_t kDeferredMax = 32;          // frames
constexpr Duration kTellEvery = 1s;               // of peers without a right: there may be a fleet of them
constexpr Duration kOwnerJoinsWithin = 500ms;
constexpr std::string_view kPartText = "reading / writing chunk of piece not supported";

/// With the address at the other end of the socket.
PeerInfo as_it_comes(const Wire& wire, PeerInfo peer) {
  peer.ip = wire.remote_address();
  return peer;
}

}  // namespace

net::Loop& Scheduler::Impl::loop_for_handshake() { return options.loops != nullptr && options.encryption.is_on ? options.loops->next() : loop; }

net::Loop& Scheduler::Impl::loop_for(const Session& session) {
  const bool is_spread = options.loops != nullptr && !links.empty() && session.metainfo().piece_length >= kWorthALoopBytes;
  return is_spread ? options.loops->at(next_loop++ % options.loops->size()) : loop;
}

// --- handshakes

void Scheduler::Impl::breach(const PeerInfo& peer, const Violation& violation) {
  counters.breaches[static_cast<std::size_t>(violation.breach)]->add();
  log::info("p2p.breach", "peer={} ip={} reason={} detail={}", peer.peer_id.hex(), peer.ip, name_of(violation.breach), violation.detail);
}

Handshake Scheduler::Impl::handshake_of(const Session& session, const Wire& wire, bool with_namespace) const {
  Handshake made{session.infohash, session.name, options.peer_id, session.swarm.shown().encode(), with_namespace ? session.ns : std::string(), {}};
  if (!session.swarm.is_verified()) made.capability = options.sign_capability ? options.sign_capability(session.name, wire.local_address()) : session.capability;
  for (const auto& [peer, bitfield] : session.swarm.neighbours()) made.neighbours.emplace_back(peer, bitfield.encode());
  return made;
}

bool Scheduler::Impl::admits(const Digest& digest, const PeerInfo& peer, const std::string& capability) {
  if (options.admission == nullptr) return true;
  auto checked = options.admission->check(digest, peer, capability, system_clock().wall());
  if (!checked) checked = fail(Code::kDenied, "{}: {}", digest.str(), checked.error().detail);
  return note_denial(peer, std::move(checked)).has_value();
}

Result<> Scheduler::Impl::note_denial(const PeerInfo& peer, Result<> result) {
  if (result || result.error().code != Code::kDenied) return result;
  counters.denied.add();
  if (now() - denial_told < kTellEvery) return result;
  denial_told = now();
  log::info("p2p.denied", "peer={} ip={} error=\"{}\"", peer.peer_id.hex(), peer.ip, result.error().detail);
  return result;
}

net::Task<void> Scheduler::Impl::accept_loop() {
  while (!stopped) {
    auto socket = co_await acceptor.accept(loop.executor());
    if (!socket) {
      if (socket.error().code == Code::kCancelled) co_return Result<>{};
      log::warn("p2p.accept_failed", "error={}", socket.error().to_string());
      KR_CO_CHECK(co_await net::sleep_for(100ms));
      continue;
    }
    if (links.size() >= options.connections_max || handshakes >= kHandshakesMax) {
      counters.refused.add();
      continue;
    }
    scope.spawn("p2p.inbound", inbound(*std::move(socket)));
  }
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::inbound(net::Socket socket) {
  ++handshakes;
  // Every refusal is a silent close, as stock's: there is no message for it.
  auto shaken = co_await net::with_deadline(options.handshake_timeout, shake_inbound(std::make_shared<Wire>(std::move(socket))), "handshake");
  --handshakes;
  if (!shaken) log::debug("p2p.inbound_failed", "error={}", shaken.error().to_string());
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::shake_inbound(std::shared_ptr<Wire> wire) {
  PeerInfo peer = as_it_comes(*wire, {});
  KR_CO_CHECK(wire->move_to(loop_for_handshake()));
  KR_CO_CHECK(note_denial(peer, co_await wire->run(options.encryption.accepted(wire->stream()))));
  KR_CO_TRY(auto message, co_await wire->read_message());
  if (message && !std::holds_alternative<Handshake>(*message))
    message = std::unexpected(Violation{Breach::kBadHandshake, "the first message is not a handshake"});
  if (!message) {
    breach(peer, message.error());
    co_return Result<>{};
  }
  const auto& handshake = std::get<Handshake>(*message);
  peer.peer_id = handshake.peer_id;
  if (handshake.peer_id == options.peer_id) {
    breach(peer, {Breach::kWrongPeer, "the peer uses this host's peer ID"});
    co_return Result<>{};
  }
  // Before anything is looked up: who has no right learns nothing of what is here.
  if (!admits(handshake.digest, peer, handshake.capability)) co_return Result<>{};
  auto found = co_await session_for({handshake.ns, handshake.digest});
  // Agents hear of a growing blob at the same moment as its other owners, and may be quicker.
  for (Duration waited{}; !found && options.origin && announcer != nullptr && waited < kOwnerJoinsWithin; waited += 20ms) {
    KR_CO_CHECK(co_await net::sleep_for(20ms));
    if (sessions.contains(handshake.digest)) found = sessions[handshake.digest];
  }
  KR_CO_TRY(const SessionPtr session, std::move(found));
  if (session->trusts_only_nodes()) co_return Result<>{};
  // Hosts learn at different times that a blob has stopped growing, so both of its infohashes are accepted and echoed.
  const bool is_alias = session->began_growing || handshake.infohash == provisional_infohash(session->name, session->metainfo());
  auto bitfield = check(handshake, session->name, is_alias ? handshake.infohash : session->infohash, session->metainfo().piece_count());
  if (!bitfield) {
    breach(peer, bitfield.error());
    co_return Result<>{};
  }
  KR_CO_CHECK(wire->move_to(loop_for(*session)));
  auto link = std::make_shared<Link>(swarm::ConnectionId(next_connection++), wire, session);
  link->peer = peer;
  if (!session->swarm.connected(now(), link->id, peer, false, *std::move(bitfield), wire->round_trip())) {
    counters.refused.add();
    settle(session);
    co_return Result<>{};
  }
  Handshake reply = handshake_of(*session, *wire, false);
  reply.infohash = handshake.infohash;
  queue(*link, reply);
  adopt(std::move(link));
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::outbound(SessionPtr session, PeerInfo peer) {
  auto failure = swarm::DialFailure::kFailed;
  auto shaking = shake_outbound(session, peer, failure);  // NOLINT: `failure` lives until it is awaited below
  auto shaken = co_await net::with_deadline(options.handshake_timeout * 2, std::move(shaking), "dial");
  if (!shaken) {
    counters.dials_failed.add();
    log::debug("p2p.dial_failed", "peer={} at={}:{} error={}", peer.peer_id.hex(), peer.ip, peer.port, shaken.error().to_string());
    session->swarm.dial_failed(now(), peer.peer_id, failure);
    settle(session);
  }
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::shake_outbound(SessionPtr session, PeerInfo peer, swarm::DialFailure& failure) {
  KR_CO_TRY(auto socket, co_await net::dial(peer.ip, peer.port, options.handshake_timeout));
  const auto wire = std::make_shared<Wire>(std::move(socket));
  KR_CO_CHECK(wire->move_to(loop_for_handshake()));
  KR_CO_CHECK(note_denial(peer, co_await wire->run(options.encryption.dialled(wire->stream(), peer))));
  const Bitfield shown = session->swarm.have();
  const Handshake own = handshake_of(*session, *wire, true);
  KR_CO_CHECK(co_await wire->write(encode(own)));
  const auto frame = co_await wire->read_message();
  if (!frame) {
    if (frame.error().code == Code::kClosed) failure = swarm::DialFailure::kRefused;
    co_return std::unexpected(frame.error());
  }
  const auto refuse = [&](const Violation& violation) {
    failure = swarm::DialFailure::kProtocol;
    breach(peer, violation);
    return fail(Code::kProtocol, "{}: {}", name_of(violation.breach), violation.detail);
  };
  const Decoded<Message>& message = *frame;
  if (!message) co_return refuse(message.error());
  const auto* handshake = std::get_if<Handshake>(&*message);
  if (handshake == nullptr) co_return refuse({Breach::kBadHandshake, "the first message is not a handshake"});
  if (handshake->peer_id != peer.peer_id)
    co_return refuse({Breach::kWrongPeer, fmt::format("unexpected peer ID {}", handshake->peer_id.hex())});
  auto bitfield = check(*handshake, own.digest, own.infohash, shown.size());
  if (!bitfield) co_return refuse(bitfield.error());
  // Who has all of it takes nothing, and shows nothing. The tracker vouches for a node.
  const bool has_all = bitfield->all();
  const bool is_asked = options.admission != nullptr && options.admission->is_on();
  const bool may_take = !is_asked || (!has_all && (peer.origin || admits(handshake->digest, as_it_comes(*wire, peer), handshake->capability)));
  if (!may_take && !has_all) {
    failure = swarm::DialFailure::kRefused;
    co_return fail(Code::kDenied, "the peer is not authorized to download the blob");
  }
  if (session->failed) co_return Result<>{};
  KR_CO_CHECK(wire->move_to(loop_for(*session)));
  auto link = std::make_shared<Link>(swarm::ConnectionId(next_connection++), wire, session);
  link->peer = peer;
  link->may_take = may_take;
  if (session->swarm.connected(now(), link->id, peer, true, *std::move(bitfield), wire->round_trip())) {
    // What arrived during the handshake.
    for (std::uint32_t piece = 0; piece < shown.size(); ++piece)
      if (session->swarm.have().test(piece) && !shown.test(piece)) queue(*link, AnnouncePiece{piece});
    if (session->swarm.is_verified()) queue(*link, Complete{});
    adopt(std::move(link));
  } else {
    settle(session);
  }
  co_return Result<>{};
}

void Scheduler::Impl::adopt(LinkPtr link) {
  const SessionPtr session = link->session;
  link->active_at = session->used_at = now();
  links[link->id] = link;
  session->links[link->id] = link;
  session->has_links = true;
  counters.links.set(static_cast<double>(links.size()));
  scope.spawn("p2p.read", read_loop(link));
  scope.spawn("p2p.write", write_loop(link));
  settle(session);
}

void Scheduler::Impl::close(const LinkPtr& link) {
  if (link->closed) return;
  link->closed = true;
  std::erase(uploading, link);
  link->wire->close();
  link->wake.notify();
  link->landed.notify();
  link->out.clear();
  giver.disconnected(link->id);
  links.erase(link->id);
  link->session->links.erase(link->id);
  link->session->has_links = !link->session->links.empty();
  link->session->used_at = now();
  counters.links.set(static_cast<double>(links.size()));
  link->session->swarm.disconnected(now(), link->id);
}

// --- messages

void Scheduler::Impl::queue(Link& link, const Message& message, bool can_wait) {
  if (link.closed) return;
  link.out.push_back(encode(message));
  if (!can_wait || link.out.size() >= kDeferredMax) link.wake.notify();
}

std::optional<Violation> Scheduler::Impl::handle(const LinkPtr& link, const Message& message) {
  swarm::Swarm& swarm = link->session->swarm;
  link->active_at = now();
  if (const auto* request = std::get_if<PieceRequest>(&message)) {
    if (!link->may_take) return Violation{Breach::kNoRight, "the peer requested a piece without a capability"};
    if (request->offset != 0 || request->length != link->session->metainfo().piece_bytes(request->piece)) {
      queue(*link, PieceError{request->piece, std::string(kPartText)});
    } else if (!swarm.have().test(request->piece)) {
      queue(*link, PieceError{request->piece, "piece not available"});
    } else if (!giver.requested(now(), link->id, request->piece, swarm.share_of(link->id), request->length, std::hash<SessionPtr>{}(link->session),
                                swarm.requested(now(), link->id, request->piece))) {
      return Violation{Breach::kTooManyRequests, "too many pending requests"};
    }
  } else if (const auto* announced = std::get_if<AnnouncePiece>(&message)) {
    swarm.peer_has(now(), link->id, announced->piece);
    giver.share_changed(link->id, swarm.share_of(link->id));
  } else if (const auto* cancel = std::get_if<CancelPiece>(&message)) {
    giver.cancelled(link->id, cancel->piece);
  } else if (const auto* error = std::get_if<PieceError>(&message)) {
    log::debug("p2p.peer_error", "peer={} piece={} text={}", link->peer.peer_id.hex(), error->piece, error->text);
    swarm.peer_error(now(), link->id, error->piece);
  } else if (std::holds_alternative<Complete>(message)) {
    swarm.peer_complete(now(), link->id);
  }
  giver.awaited(link->id, swarm.first_missing_of(link->id));
  if (std::holds_alternative<PieceRequest>(message)) give();
  return std::nullopt;
}

net::Task<void> Scheduler::Impl::read_loop(LinkPtr link) {
  const SessionPtr session = link->session;
  while (!link->closed) {
    auto frame = co_await link->wire->read_message();
    if (!frame || link->closed) break;
    const Decoded<Message>& message = *frame;
    std::optional<Violation> violation;
    if (!message) {
      violation = message.error();
    } else if (violation = check(*message, session->metainfo()); !violation) {
      if (const auto* payload = std::get_if<PiecePayload>(&*message)) {
        auto received = co_await receive(link, *payload);
        if (!received) break;
        violation = *received;
      } else {
        violation = handle(link, *message);
      }
    }
    if (violation) {
      breach(link->peer, *violation);
      break;
    }
    settle(session);
  }
  (void)co_await until_judged(link);  // what a giver sent before it left is worth keeping
  close(link);
  settle(session);
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::write_loop(LinkPtr link) {
  const SessionPtr session = link->session;
  while (!link->closed) {
    const auto seen = link->wake.version();
    if (!link->out.empty()) {
      std::string batch;
      for (const std::string& frame : link->out) batch += frame;
      link->out.clear();
      const auto written = co_await link->wire->write(std::move(batch));
      if (!written) break;
    } else if (link->upload) {
      auto sent = co_await send_piece(link, *link->upload);
      if (!sent) {
        log::debug("p2p.send_failed", "peer={} error={}", link->peer.peer_id.hex(), sent.error().to_string());
        break;
      }
    } else {
      auto waited = co_await link->wake.wait(seen, 1h);
      if (!waited && waited.error().code == Code::kCancelled) break;
    }
  }
  close(link);
  settle(session);
  co_return Result<>{};
}

}  // namespace kraken::p2p
