#include <algorithm>
#include <cstring>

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

constexpr std::size_t kInboxBytes = 4096;
constexpr std::uint64_t kQuantumBytes = 256 * 1024;  // where the rate is limited; never a whole piece
constexpr std::uint32_t kHandshakesMax = 256;
constexpr Duration kStall = 60s;                  // a peer that takes nothing of what it asked for
constexpr std::uint64_t kSendBytes = 1 << 20;     // between two looks at the upload's progress
constexpr Duration kTellEvery = 1s;               // of peers without a right: there may be a fleet of them
constexpr std::string_view kPartText = "reading / writing chunk of piece not supported";

/// With the address at the other end of the socket.
PeerInfo as_it_comes(const net::Socket& socket, PeerInfo peer) {
  boost::system::error_code ec;
  peer.ip = socket.remote_endpoint(ec).address().to_string();
  return peer;
}

}  // namespace

// --- Inbox

net::Task<void> Inbox::fill(net::Stream& stream, std::size_t bytes) {
  if (bytes_.size() < std::max(bytes, kInboxBytes)) bytes_.resize(std::max(bytes, kInboxBytes));
  if (begin_ > 0 && (begin_ == end_ || begin_ + bytes > bytes_.size())) {
    std::memmove(bytes_.data(), bytes_.data() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  while (end_ - begin_ < bytes) {
    const std::span<char> room(bytes_.data() + end_, bytes_.size() - end_);
    KR_CO_TRY(const auto n, co_await net::read_some(stream, room));
    end_ += n;
  }
  co_return Result<>{};
}

net::Task<Decoded<std::string_view>> Inbox::frame(net::Stream& stream) {
  KR_CO_CHECK(co_await fill(stream, kFrameHeadBytes));
  const auto length = decode_frame_head({bytes_.data() + begin_, kFrameHeadBytes});
  if (!length) co_return Decoded<std::string_view>(std::unexpected(length.error()));
  begin_ += kFrameHeadBytes;
  KR_CO_CHECK(co_await fill(stream, *length));
  const std::string_view body(bytes_.data() + begin_, *length);
  begin_ += *length;
  co_return Decoded<std::string_view>(body);
}

std::size_t Inbox::drain(std::span<char> into) {
  const std::size_t bytes = std::min(into.size(), end_ - begin_);
  std::memcpy(into.data(), bytes_.data() + begin_, bytes);
  begin_ += bytes;
  return bytes;
}

// --- handshakes

void Scheduler::Impl::breach(const PeerInfo& peer, const Violation& violation) {
  counters.breaches[static_cast<std::size_t>(violation.breach)]->add();
  log::info("p2p.breach", "peer={} ip={} reason={} detail={}", peer.peer_id.hex(), peer.ip, name_of(violation.breach), violation.detail);
}

Handshake Scheduler::Impl::handshake_of(const Session& session, bool with_namespace) const {
  Handshake made{session.torrent->infohash(), session.metainfo().digest, options.peer_id, session.swarm.have().encode(),
                 with_namespace ? session.ns : std::string(), {}};
  if (!session.swarm.is_verified()) made.capability = session.capability;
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
  auto shaken = co_await net::with_deadline(options.handshake_timeout, shake_inbound(std::move(socket)), "handshake");
  --handshakes;
  if (!shaken) log::debug("p2p.inbound_failed", "error={}", shaken.error().to_string());
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::shake_inbound(net::Stream stream) {
  PeerInfo peer = as_it_comes(stream.socket(), {});
  KR_CO_CHECK(note_denial(peer, co_await options.encryption.accepted(stream)));
  Inbox inbox;
  KR_CO_TRY(const auto frame, co_await inbox.frame(stream));
  auto message = frame ? decode(*frame) : Decoded<Message>(std::unexpected(frame.error()));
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
  KR_CO_TRY(const SessionPtr session, co_await session_for(handshake.ns, handshake.digest, false));
  auto bitfield = check(handshake, session->metainfo(), session->torrent->infohash());
  if (!bitfield) {
    breach(peer, bitfield.error());
    co_return Result<>{};
  }
  auto link = std::make_shared<Link>(swarm::ConnectionId(next_connection++), std::move(stream), session);
  link->peer = peer;
  link->inbox = std::move(inbox);
  if (!session->swarm.connected(now(), link->id, peer, false, *std::move(bitfield))) {
    counters.refused.add();
    settle(session);
    co_return Result<>{};
  }
  queue(*link, handshake_of(*session, false));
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
  net::Stream stream(std::move(socket));
  KR_CO_CHECK(note_denial(peer, co_await options.encryption.dialled(stream, peer)));
  const std::string hello = encode(handshake_of(*session, true));
  KR_CO_CHECK(co_await net::write_all(stream, hello));
  Inbox inbox;
  auto frame = co_await inbox.frame(stream);
  if (!frame) {
    if (frame.error().code == Code::kClosed) failure = swarm::DialFailure::kRefused;
    co_return std::unexpected(frame.error());
  }
  const auto refuse = [&](const Violation& violation) {
    failure = swarm::DialFailure::kProtocol;
    breach(peer, violation);
    return fail(Code::kProtocol, "{}: {}", name_of(violation.breach), violation.detail);
  };
  if (!*frame) co_return refuse(frame->error());
  auto message = decode(**frame);
  if (!message) co_return refuse(message.error());
  const auto* handshake = std::get_if<Handshake>(&*message);
  if (handshake == nullptr) co_return refuse({Breach::kBadHandshake, "the first message is not a handshake"});
  if (handshake->peer_id != peer.peer_id)
    co_return refuse({Breach::kWrongPeer, fmt::format("unexpected peer ID {}", handshake->peer_id.hex())});
  auto bitfield = check(*handshake, session->metainfo(), session->torrent->infohash());
  if (!bitfield) co_return refuse(bitfield.error());
  // Who has all of it takes nothing, and shows nothing.
  const bool has_all = bitfield->all();
  const bool is_asked = options.admission != nullptr && options.admission->is_on();
  const bool may_take = !is_asked || (!has_all && admits(handshake->digest, as_it_comes(stream.socket(), peer), handshake->capability));
  if (!may_take && !has_all) {
    failure = swarm::DialFailure::kRefused;
    co_return fail(Code::kDenied, "the peer is not authorized to download the blob");
  }
  if (session->failed) co_return Result<>{};
  auto link = std::make_shared<Link>(swarm::ConnectionId(next_connection++), std::move(stream), session);
  link->peer = peer;
  link->may_take = may_take;
  link->inbox = std::move(inbox);
  if (session->swarm.connected(now(), link->id, peer, true, *std::move(bitfield))) {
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
  boost::system::error_code ec;
  link->stream.socket().close(ec);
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

void Scheduler::Impl::queue(Link& link, const Message& message) {
  if (link.closed) return;
  link.out.push_back(encode(message));
  link.wake.notify();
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
    } else if (!giver.requested(now(), link->id, request->piece, swarm.share_of(link->id))) {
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
  return std::nullopt;
}

net::Task<void> Scheduler::Impl::read_loop(LinkPtr link) {
  const SessionPtr session = link->session;
  while (!link->closed) {
    auto frame = co_await link->inbox.frame(link->stream);
    if (!frame) break;
    auto message = *frame ? decode(**frame) : Decoded<Message>(std::unexpected((*frame).error()));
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
  net::Watchdog watchdog(link->stream.socket());
  while (!link->closed) {
    const auto seen = link->wake.version();
    if (!link->out.empty()) {
      std::string batch;
      for (const std::string& frame : link->out) batch += frame;
      link->out.clear();
      watchdog.arm(kStall);
      auto written = co_await net::write_all(link->stream, batch, &watchdog);
      watchdog.disarm();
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

net::Task<void> Scheduler::Impl::send_piece(LinkPtr link, std::uint32_t piece) {
  const SessionPtr session = link->session;
  const std::shared_ptr<Torrent> torrent = session->torrent;
  const std::uint64_t bytes = session->metainfo().piece_bytes(piece);
  std::uint64_t offset = session->metainfo().piece_offset(piece);
  if (!torrent->checks().ready(torrent->fd(), offset, bytes)) {
    auto job = [torrent, offset, bytes] { return torrent->checks().make_ready(torrent->fd(), offset, bytes); };
    auto checked = co_await pool.run(job);
    while (!checked && checked.error().code == Code::kOverloaded) {
      KR_CO_CHECK(co_await net::sleep_for(2ms));
      checked = co_await pool.run(job);
    }
    if (!checked) {
      log::error("p2p.damaged", "digest={} piece={} error={}", session->metainfo().digest.str(), piece, checked.error().to_string());
      if (checked.error().code == Code::kCorrupt) torrent->damaged(piece);
      queue(*link, PieceError{piece, "piece is corrupt"});
      link->upload.reset();
      giver.finished(link->id);
      give();
      co_return Result<>{};
    }
  }
  net::Watchdog watchdog(link->stream.socket());
  watchdog.expect(kSendBytes, kStall);
  const std::string head = encode(PiecePayload{piece, static_cast<std::uint32_t>(bytes), session->midstates->encode(offset, bytes)});
  KR_CO_CHECK(co_await net::write_all(link->stream, net::Pieces{.first = head, .more = true}, &watchdog));
  for (std::uint64_t left = bytes; left > 0;) {
    std::uint64_t step = std::min(left, kSendBytes);
    if (egress.limited() || session->egress.limited()) {
      step = std::min(step, kQuantumBytes);
      KR_CO_CHECK(co_await pause(delay(session->egress, step)));
      const Duration wait = delay(egress, step);
      giver.progress(now() + wait, link->id);  // it keeps its slot: another upload would only share the same limit
      KR_CO_CHECK(co_await pause(wait));
    }
    KR_CO_CHECK(co_await net::send_file(link->stream, pool, torrent->fd(), offset, step, &watchdog));
    offset += step;
    left -= step;
    giver.progress(now(), link->id);
  }
  link->upload.reset();
  link->active_at = session->used_at = session->given_at = now();
  totals.bytes_given += bytes;
  session->bytes_given += bytes;
  link->bytes_to += bytes;
  ++totals.pieces_given;
  counters.given.add(static_cast<double>(bytes));
  counters.pieces_given.add();
  giver.finished(link->id);
  session->swarm.gave(now(), link->id, piece);
  giver.awaited(link->id, session->swarm.first_missing_of(link->id));
  settle(session);
  co_return Result<>{};
}

}  // namespace kraken::p2p
