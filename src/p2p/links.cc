#include "src/p2p/links.h"

#include <algorithm>

#include "src/base/assert.h"
#include "src/base/log.h"
#include "src/net/io.h"
#include "src/p2p/dialer.h"
#include "src/p2p/listener.h"
#include "src/p2p/receive.h"
#include "src/p2p/sessions.h"
#include "src/p2p/uploader.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kWorthALoopBytes = 512 * 1024;  // shorter pieces cost less to copy than to hand to another loop
constexpr double kBusyLoad = 0.4;                 // of a core
constexpr std::size_t kDeferredMax = 32;          // frames
constexpr Duration kTellEvery = 1s;               // of peers without a right: there may be a fleet of them
constexpr std::string_view kPartText = "reading / writing chunk of piece not supported";

}  // namespace

net::Loop& Links::loop_for_handshake() { return options_.loops != nullptr && options_.encryption.is_on ? options_.loops->next() : loop_; }

net::Loop& Links::loop_for(const Session& session) {
  const bool is_spread = options_.loops != nullptr && !links_.empty() && session.metainfo().piece_length >= kWorthALoopBytes;
  return is_spread ? options_.loops->at(next_loop_++ % options_.loops->size()) : loop_;
}

/// Between two messages. Moving costs two thread switches per message, so it waits until this loop is about to set the pace.
Result<> Links::leave_busy_loop(Link& link) {
  if (options_.loops == nullptr || link.closed || link.is_writing || link.wire->has_moved() || load_.at(now()) < kBusyLoad) return {};
  return link.wire->move_to(options_.loops->at(next_loop_++ % options_.loops->size()));
}

// --- handshakes

void Links::breach(const PeerInfo& peer, const Violation& violation) {
  counters_.breaches[static_cast<std::size_t>(violation.breach)]->add();
  log::info("p2p.breach", "peer={} ip={} reason={} detail={}", peer.peer_id.hex(), peer.ip, name_of(violation.breach), violation.detail);
}

Handshake Links::handshake_for(const Digest& name) const {
  Handshake made;
  made.digest = name;
  made.peer_id = options_.peer_id;
  made.requests_max = options_.giver.waiting_each_max;
  made.zone = options_.zone;
  return made;
}

Handshake Links::handshake_of(const Session& session, const Wire& wire, bool is_dialler) const {
  Handshake made = handshake_for(session.name);
  made.infohash = session.infohash;
  made.bitfield = session.swarm.shown().encode();
  if (is_dialler) made.ns = session.ns;
  if (is_dialler && !options_.origin) {
    made.host = options_.host;
    made.port = options_.port;
  }
  if (is_dialler || !session.swarm.is_verified()) made.capability = options_.sign_capability ? options_.sign_capability(session.name, wire.local_address()) : session.capability;
  for (const auto& [peer, bitfield] : session.swarm.neighbours()) made.neighbours.emplace_back(peer, bitfield.encode());
  return made;
}

net::Task<void> Links::admit(Digest digest, PeerInfo peer, std::string capability) {
  if (options_.admission == nullptr) co_return Result<>{};
  auto checked = options_.admission->check(digest, peer, capability, system_clock().wall());
  if (checked && *checked) {
    Result<bool> applies = false;
    if (announcer_ != nullptr) applies = co_await announcer_->honours_outage_capability(**checked, digest);
    if (!applies.value_or(false)) checked = fail(Code::kDenied, "the peer's capability covers only blobs of its repository, and only while all nodes are down");
  }
  co_return checked ? Result<>{} : note_denial(peer, fail(Code::kDenied, "{}: {}", digest.str(), checked.error().detail));
}

/// A capability may expire, or its holder be revoked, in the middle of a blob.
void Links::close_unauthorized() {
  if (options_.admission == nullptr) return;
  std::vector<LinkPtr> denied;
  for (const auto& [id, link] : links_) {
    if (link->capability.empty() && !options_.admission->is_blocked(link->name)) continue;
    const PeerInfo peer{link->peer.peer_id, link->wire->remote_address()};
    const auto checked = options_.admission->check(link->name, peer, link->capability, system_clock().wall());
    if (!checked && !note_denial(peer, std::unexpected(checked.error()))) denied.push_back(link);
  }
  for (const LinkPtr& link : denied) {
    close(link);
    sessions().settle(link->session);
  }
}

/// A swarm waits long for a silent peer, which may only be busy. TCP knows sooner when a host is gone, and that holds for all blobs.
void Links::close_unreachable() {
  std::set<PeerId> lost;
  for (const auto& [id, link] : links_) {
    if (!link->out.empty()) link->wake.notify();  // deferred messages serve as probes
    if (link->session->links.size() > 1 && link->wire->is_unreachable()) lost.insert(link->peer.peer_id);
  }
  if (lost.empty()) return;
  for (const auto& [id, link] : std::map(links_)) {
    if (!lost.contains(link->peer.peer_id)) continue;
    log::debug("p2p.unreachable", "peer={} ip={}", link->peer.peer_id.hex(), link->peer.ip);
    dialer().contacts().lost(now(), link->peer.peer_id);
    close(link);
    sessions().settle(link->session);
  }
}

Result<> Links::note_denial(const PeerInfo& peer, Result<> result) {
  if (result || result.error().code != Code::kDenied) return result;
  counters_.denied.add();
  if (now() - denial_told_ < kTellEvery) return result;
  denial_told_ = now();
  log::info("p2p.denied", "peer={} ip={} error=\"{}\"", peer.peer_id.hex(), peer.ip, result.error().detail);
  return result;
}

Result<LinkPtr> Links::make_link(std::shared_ptr<Wire> wire, SessionPtr session, PeerInfo peer, const Handshake& theirs) {
  KR_CHECK(wire->move_to(loop_for(*session)));
  auto link = std::make_shared<Link>(swarm::ConnectionId(next_connection_++), std::move(wire), std::move(session));
  link->name = theirs.digest;
  link->is_reusable = theirs.requests_max > 0;
  link->crosses_zones = are_apart(options_.zone, theirs.zone.is_known() ? theirs.zone : Zone::of(peer.peer_id));
  link->peer = std::move(peer);
  return link;
}

void Links::adopt(LinkPtr link) {
  const SessionPtr session = link->session;
  link->active_at = session->used_at = now();
  links_[link->id] = link;
  session->links[link->id] = link;
  session->has_links = true;
  counters_.links.set(static_cast<double>(links_.size()));
  scope_.spawn("p2p.read", read_loop(link));
  scope_.spawn("p2p.write", write_loop(link));
  sessions().settle(session);
}

void Links::close(const LinkPtr& link) {
  if (link->closed) return;
  link->wire->close();
  link->out.clear();
  detach(link);
}

void Links::release(const LinkPtr& link, std::uint32_t in_transit) {
  if (link->closed || !link->is_reusable || stopped_) return close(link);
  queue(*link, Release{});
  link->drain = std::make_shared<Drain>();
  detach(link);
  if (!link->is_outgoing) return listener().await_next(link->wire, link->drain);
  dialer().contacts().keep(now(), {link->peer, link->wire, link->drain, in_transit * link->session->metainfo().piece_length});
}

void Links::detach(const LinkPtr& link) {
  link->closed = true;
  link->wake.notify();
  link->landed.notify();
  uploader().remove_link(link);
  links_.erase(link->id);
  link->session->links.erase(link->id);
  link->session->has_links = !link->session->links.empty();
  link->session->used_at = now();
  counters_.links.set(static_cast<double>(links_.size()));
  link->session->swarm.disconnected(now(), link->id);
}

// --- messages

void Links::queue(Link& link, const Message& message, bool can_wait) {
  if (link.closed) return;
  link.out.push_back(encode(message));
  if (!can_wait || link.out.size() >= kDeferredMax) link.wake.notify();
}

std::optional<Violation> Links::handle(const LinkPtr& link, const Message& message) {
  swarm::Swarm& swarm = link->session->swarm;
  link->active_at = now();
  if (const auto* request = std::get_if<PieceRequest>(&message)) {
    if (!link->may_take) return Violation{Breach::kNoRight, "the peer requested a piece without a capability"};
    if (request->offset != 0 || request->length != link->session->metainfo().piece_bytes(request->piece)) {
      queue(*link, PieceError{request->piece, std::string(kPartText)});
    } else if (!swarm.have().test(request->piece)) {
      queue(*link, PieceError{request->piece, "piece not available"});
    } else if (!uploader().giver().requested(now(), link->id, request->piece, swarm.share_of(link->id), request->length, std::hash<SessionPtr>{}(link->session),
                                swarm.requested(now(), link->id, request->piece))) {
      return Violation{Breach::kTooManyRequests, "too many pending requests"};
    }
  } else if (const auto* announced = std::get_if<AnnouncePiece>(&message)) {
    swarm.peer_has(now(), link->id, announced->piece);
    uploader().giver().share_changed(link->id, swarm.share_of(link->id));
  } else if (const auto* cancel = std::get_if<CancelPiece>(&message)) {
    uploader().giver().cancelled(link->id, cancel->piece);
  } else if (const auto* error = std::get_if<PieceError>(&message)) {
    log::debug("p2p.peer_error", "peer={} piece={} text={}", link->peer.peer_id.hex(), error->piece, error->text);
    swarm.peer_error(now(), link->id, error->piece);
  } else if (std::holds_alternative<Complete>(message)) {
    swarm.peer_complete(now(), link->id);
  }
  uploader().giver().awaited(link->id, swarm.first_missing_of(link->id));
  if (std::holds_alternative<PieceRequest>(message)) uploader().give();
  return std::nullopt;
}

net::Task<void> Links::read_loop(LinkPtr link) {
  const SessionPtr session = link->session;
  bool is_released = false;
  while (!is_released && (!link->closed || link->drain)) {
    if (!leave_busy_loop(*link)) break;
    auto frame = co_await link->wire->read_message();
    if (!frame || (link->closed && !link->drain)) break;
    const Decoded<Message>& message = *frame;
    std::optional<Violation> violation;
    if (!message) {
      violation = message.error();
    } else if (violation = check(*message, session->metainfo()); !violation) {
      if (const auto* payload = std::get_if<PiecePayload>(&*message)) {
        auto received = co_await receiver().receive(link, *payload);
        if (!received) break;
        violation = *received;
      } else if (std::holds_alternative<Release>(*message)) {
        is_released = true;
      } else if (!link->closed) {
        violation = handle(link, *message);
      }
    }
    if (violation) {
      breach(link->peer, *violation);
      break;
    }
    sessions().settle(session);
  }
  (void)co_await receiver().until_judged(link);  // what a giver sent before it left is worth keeping
  if (!is_released) link->wire->close();
  is_released ? release(link) : close(link);
  if (link->drain) link->drain->read.count_down();
  sessions().settle(session);
  co_return Result<>{};
}

net::Task<void> Links::write_loop(LinkPtr link) {
  const SessionPtr session = link->session;
  Result<> sent;
  while (sent && !(link->closed && link->out.empty())) {
    const auto seen = link->wake.version();
    link->is_writing = !link->out.empty() || link->upload;
    if (link->upload && !link->closed) {
      sent = co_await uploader().send_piece(link, *link->upload);
    } else if (!link->out.empty()) {
      sent = co_await link->wire->write(link->take_frames());
    } else {
      auto waited = co_await link->wake.wait(seen, 1h);
      if (!waited && waited.error().code == Code::kCancelled) sent = waited;
    }
  }
  if (!sent) {
    log::debug("p2p.send_failed", "peer={} error={}", link->peer.peer_id.hex(), sent.error().to_string());
    link->wire->close();
    close(link);
  }
  if (link->drain) link->drain->written.count_down();
  sessions().settle(session);
  co_return Result<>{};
}

void Links::close_all() {
  for (const auto& [id, link] : std::map(links_)) close(link);
  dialer().contacts().close_idle(MonotonicTime::max());
  listener().close_awaiting();
}

}  // namespace kraken::p2p
