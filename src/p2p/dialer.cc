#include "src/p2p/dialer.h"

#include "src/base/log.h"
#include "src/net/dial.h"
#include "src/p2p/handshakes.h"

namespace kraken::p2p {
namespace {

/// The handshake follows this side's Release without waiting for the peer's, which saves a round trip.
net::Task<Decoded<Message>> send_handshake(Contacts::Idle connection, Handshake handshake) {
  if (connection.drain) KR_CO_CHECK(co_await connection.drain->written.wait(Contacts::kIdleMax));
  KR_CO_CHECK(co_await connection.wire->write(encode(handshake)));
  if (connection.drain) KR_CO_CHECK(co_await connection.drain->read.wait(Contacts::kIdleMax));
  co_return co_await connection.wire->read_message();
}

std::optional<Violation> check_response(const Decoded<Message>& message, const PeerInfo& peer) {
  if (!message) return message.error();
  const auto* handshake = std::get_if<Handshake>(&*message);
  if (handshake == nullptr) return Violation{Breach::kBadHandshake, "the first message is not a handshake"};
  if (handshake->peer_id != peer.peer_id)
    return Violation{Breach::kWrongPeer, fmt::format("unexpected peer ID {}", handshake->peer_id.hex())};
  return std::nullopt;
}

swarm::DialFailure failure_of(Code code) {
  if (code == Code::kNotFound || code == Code::kClosed) return swarm::DialFailure::kRefused;
  return code == Code::kProtocol ? swarm::DialFailure::kProtocol : swarm::DialFailure::kFailed;
}

}  // namespace

net::Task<Dialer::Response> Dialer::exchange(PeerInfo peer, std::function<Handshake(const Wire&)> make) {
  if (contacts_.is_lost(now(), peer.peer_id)) co_return fail(Code::kUnavailable, "it has just been unreachable");
  auto connection = contacts_.take(peer);
  Result<Decoded<Message>> frame = fail(Code::kClosed, "no idle connection");
  if (connection && !connection->wire->stream().has_tls() && context_.options.encryption.dials_with_tls()) {
    connection->wire->close();  // it is older than the mode
  } else if (connection) {
    Handshake own = make(*connection->wire);
    own.neighbours.clear();  // only Uber Kraken reads them
    frame = co_await net::with_deadline(context_.options.tuning.handshake_timeout,
                                        send_handshake(*connection, std::move(own)));
    frame ? context_.counters.reused.add() : connection->wire->close();
  }
  if (!frame && frame.error().code != Code::kCancelled) {
    KR_CO_TRY(auto socket, co_await net::dial(peer.ip, peer.port, context_.options.tuning.handshake_timeout));
    context_.counters.dialled.add();
    const auto wire = std::make_shared<Wire>(std::move(socket));
    KR_CO_CHECK(wire->move_to(loop_for_handshake(context_)));
    KR_CO_CHECK(
        guard_.note_denial(peer, co_await wire->run(context_.options.encryption.dialled(wire->stream(), peer))));
    connection = {peer, wire};
    frame = co_await send_handshake(*connection, make(*wire));
  }
  KR_CO_TRY(auto message, std::move(frame));
  if (message && std::holds_alternative<Release>(*message)) {
    contacts_.keep(now(), *std::move(connection));
    co_return fail(Code::kNotFound, "the peer lacks the blob, or has enough connections");
  }
  if (const auto violation = check_response(message, peer)) {
    guard_.breach(peer, *violation);
    co_return fail(Code::kProtocol, "{}: {}", name_of(violation->breach), violation->detail);
  }
  co_return Response{*std::move(connection), std::get<Handshake>(*std::move(message))};
}

net::Task<void> Dialer::outbound(SessionPtr session, PeerInfo peer) {
  const auto opened =
      co_await net::with_deadline(context_.options.tuning.handshake_timeout * 2, open_link(session, peer), "dial");
  if (!peer.origin && context_.options.dialled_agent) context_.options.dialled_agent(peer, opened);
  if (opened) co_return opened;
  if (opened.error().code != Code::kNotFound) context_.counters.dials_failed.add();
  log::debug("p2p.dial_failed", "peer={} at={}:{} error={}", peer.peer_id.hex(), peer.ip, peer.port,
             opened.error().to_string());
  // A download may finish before its dial, which a seeder then refuses.
  if (opened.error().code == Code::kNotFound && session->swarm().is_verified())
    contacts_.met(now(), peer, session->ns());
  if (session->failure()) co_return Result<>{};
  session->steer().dial_failed(now(), peer.peer_id, failure_of(opened.error().code));
  co_return Result<>{};
}

net::Task<void> Dialer::open_link(SessionPtr session, PeerInfo peer) {
  Bitfield shown;
  Handshake own;
  KR_CO_TRY(const auto response, co_await exchange(peer, [&](const Wire& wire) {
              shown = session->swarm().have();
              return own = handshake_of(context_.options, *session, wire, true);
            }));
  const auto& [connection, theirs] = response;
  auto bitfield = check(theirs, own.digest, own.infohash, shown.size());
  if (!bitfield) {
    guard_.breach(peer, bitfield.error());
    co_return fail(Code::kProtocol, "{}: {}", name_of(bitfield.error().breach), bitfield.error().detail);
  }
  KR_CO_TRY(const LinkPtr link, links_.make_link(connection.wire, session, peer, theirs));
  link->terms.is_outgoing = true;
  if (guard_.is_on()) {
    // A peer that has everything takes nothing, and shows no capability. The tracker vouches for a node.
    link->terms.may_take = !bitfield->all();
    if (link->terms.may_take && !peer.origin) {
      link->terms.capability = theirs.capability;
      const auto admitted =
          co_await guard_.admit(theirs.digest, {peer.peer_id, link->wire->remote_address()}, theirs.capability);
      if (!admitted) co_return fail(Code::kClosed, "the peer is not authorized to download the blob");
    }
  }
  if (session->failure()) co_return Result<>{};
  if (link->terms.is_reusable) contacts_.met(now(), peer, session->ns());
  const auto in_transit = static_cast<std::uint32_t>(connection.bytes_in_transit / session->metainfo().piece_length);
  const bool is_kept = session->steer().connected(
      now(), link->id, peer, true, *std::move(bitfield),
      {link->wire->round_trip(), theirs.zone, theirs.requests_max, in_transit, receiver_.run_max(*link)});
  if (is_kept) {
    // What arrived during the handshake.
    for (std::uint32_t piece = 0; piece < shown.size(); ++piece)
      if (session->swarm().have().test(piece) && !shown.test(piece)) link->send(AnnouncePiece{piece});
    if (session->swarm().is_verified()) link->send(Complete{});
  }
  links_.adopt(link);
  if (!is_kept) links_.release(link, in_transit);
  co_return Result<>{};
}

}  // namespace kraken::p2p
