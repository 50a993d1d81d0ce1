#include "src/p2p/links.h"

#include "src/base/log.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t kWorthALoopBytes = 512 * 1024;  // shorter pieces cost less to copy than to hand to another loop
constexpr double kBusyLoad = 0.4;                       // of a core

}  // namespace

net::Loop& Links::next_loop() {
  net::Loops* const loops = context_.options.loops;
  return loops == nullptr ? context_.loop : loops->at(next_loop_++ % loops->size());
}

/// Between two messages. Moving costs two thread switches per message, so it waits until this loop is about to set the pace.
Result<> Links::leave_busy_loop(Link& link) {
  if (link.is_closed || link.is_writing || link.wire->has_moved() || load_.at(now()) < kBusyLoad) return {};
  return link.wire->move_to(next_loop());
}

Result<LinkPtr> Links::make_link(std::shared_ptr<Wire> wire, SessionPtr session, PeerInfo peer, const Handshake& theirs) {
  const bool is_spread = !links_.empty() && session->metainfo().piece_length >= kWorthALoopBytes;
  KR_CHECK(wire->move_to(is_spread ? next_loop() : context_.loop));
  Terms terms{.peer = std::move(peer), .name = theirs.digest, .capability = {}, .is_reusable = theirs.requests_max > 0};
  terms.crosses_zones = are_apart(context_.options.zone, theirs.zone.is_known() ? theirs.zone : Zone::of(terms.peer.peer_id));
  return std::make_shared<Link>(swarm::ConnectionId(next_connection_++), std::move(wire), std::move(session), std::move(terms));
}

void Links::adopt(const LinkPtr& link) {
  link->active_at = now();
  links_[link->id] = link;
  link->session->link_added(link->id, link);
  uploader_.add_link(link);
  context_.counters.links.set(static_cast<double>(links_.size()));
  context_.scope.spawn("p2p.read", read_loop(link));
  context_.scope.spawn("p2p.write", write_loop(link));
  if (!context_.options.origin) return;
  const auto note_read = [torrent = link->session->torrent()] {
    torrent->note_read();
    return Result<>();
  };
  context_.scope.spawn("p2p.note_read", context_.pool.run(note_read));
}

// --- their end

void Links::close(const LinkPtr& link) {
  if (link->is_closed) return;
  link->wire->close();
  link->out.take();
  detach(link);
}

void Links::release(const LinkPtr& link, std::uint32_t in_transit) {
  if (link->is_closed || !link->terms.is_reusable || context_.is_stopped) return close(link);
  link->send(Release{});
  link->drain = std::make_shared<Drain>();
  detach(link);
  if (link->terms.is_outgoing)
    contacts_.keep(now(), {link->terms.peer, link->wire, link->drain, in_transit * link->session->metainfo().piece_length});
}

void Links::detach(const LinkPtr& link) {
  link->is_closed = true;
  link->closed.count_down();
  link->out.wake.notify();
  link->receiving.landed.notify();
  uploader_.remove_link(link);
  links_.erase(link->id);
  context_.counters.links.set(static_cast<double>(links_.size()));
  link->session->link_removed(link->id);
}

void Links::close_if(const ById& among, const std::function<bool(const Link&)>& is_due) {
  std::vector<LinkPtr> due;
  for (const auto& [id, link] : among)
    if (is_due(*link)) due.push_back(link);
  for (const LinkPtr& link : due) close(link);
}

void Links::close_if(const Session& session, const std::function<bool(const Link&)>& is_due) { close_if(session.links(), is_due); }

void Links::close_all() {
  close_if(links_, [](const Link&) { return true; });
}

void Links::close_unauthorized() {
  close_if(links_, [this](const Link& link) { return !guard_.still_admits(link); });
}

/// A swarm waits long for a silent peer, which may only be busy. TCP knows sooner when a host is gone, and that holds for all blobs.
void Links::close_unreachable() {
  std::set<PeerId> lost;
  for (const auto& [id, link] : links_) {
    if (!link->out.empty()) link->out.wake.notify();  // deferred messages serve as probes
    const PeerInfo& peer = link->terms.peer;
    if (link->session->links().size() < 2 || !link->wire->is_unreachable() || !lost.insert(peer.peer_id).second) continue;
    log::debug("p2p.unreachable", "peer={} ip={}", peer.peer_id.hex(), peer.ip);
    contacts_.lost(now(), peer.peer_id);
  }
  close_if(links_, [&](const Link& link) { return lost.contains(link.terms.peer.peer_id); });
}

// --- messages

std::optional<Violation> Links::handle(Link& link, const Message& message) {
  link.active_at = now();
  if (const auto* request = std::get_if<PieceRequest>(&message)) return uploader_.request(link, *request);
  if (const auto* midstates = std::get_if<MoreMidstates>(&message)) return Receiver::expect(link, *midstates);
  if (const auto* cancel = std::get_if<CancelPiece>(&message)) {
    uploader_.cancel(link.id, cancel->piece);
  } else if (const auto* error = std::get_if<PieceError>(&message)) {
    log::debug("p2p.peer_error", "peer={} piece={} text={}", link.terms.peer.peer_id.hex(), error->piece, error->text);
    link.session->steer().peer_error(now(), link.id, error->piece);
  } else if (std::holds_alternative<Complete>(message)) {
    link.session->steer().peer_complete(now(), link.id);
  }
  return std::nullopt;
}

net::Task<void> Links::read_loop(LinkPtr link) {
  bool is_released = false;
  std::vector<std::uint32_t> announced;  // together, so that they can be requested as a run
  while (!is_released && (!link->is_closed || link->drain)) {
    if (!leave_busy_loop(*link)) break;
    auto frame = co_await link->wire->read_message();
    if (!frame || (link->is_closed && !link->drain)) break;
    const Decoded<Message>& message = *frame;
    std::optional<Violation> violation = message ? check(*message, link->session->metainfo()) : message.error();
    if (!violation) {
      const auto* announce = std::get_if<AnnouncePiece>(&*message);
      if (announce != nullptr) announced.push_back(announce->piece);
      if (announce != nullptr && link->wire->has_message()) continue;
      if (!announced.empty()) {
        link->session->steer().peer_has(now(), link->id, announced);
        uploader_.peer_advanced(*link);
        announced.clear();
      }
      if (const auto* payload = std::get_if<PiecePayload>(&*message)) {
        auto received = co_await receiver_.receive(link, *payload);
        if (!received) break;
        violation = *received;
      } else if (std::holds_alternative<Release>(*message)) {
        is_released = true;
      } else if (!link->is_closed) {
        violation = handle(*link, *message);
      }
    }
    if (violation) {
      guard_.breach(link->terms.peer, *violation);
      break;
    }
  }
  (void)co_await Receiver::until_judged(link);  // what a giver sent before it left is worth keeping
  if (!is_released) link->wire->close();
  is_released ? release(link) : close(link);
  if (link->drain) link->drain->read.count_down();
  co_return Result<>{};
}

net::Task<void> Links::write_loop(LinkPtr link) {
  Result<> sent;
  while (sent && !(link->is_closed && link->out.empty())) {
    const auto seen = link->out.wake.version();
    link->is_writing = !link->out.empty() || link->sending.run;
    if (link->sending.run && !link->is_closed) {
      sent = co_await uploader_.send(link);
    } else if (!link->out.empty()) {
      sent = co_await link->wire->write(link->out.take());
    } else {
      auto waited = co_await link->out.wake.wait(seen, 1h);
      if (!waited && waited.error().code == Code::kCancelled) sent = waited;
    }
  }
  if (!sent) {
    log::debug("p2p.send_failed", "peer={} error={}", link->terms.peer.peer_id.hex(), sent.error().to_string());
    link->wire->close();
    close(link);
  }
  if (link->drain) link->drain->written.count_down();
  co_return Result<>{};
}

}  // namespace kraken::p2p
