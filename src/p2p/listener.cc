#include "src/p2p/listener.h"

#include "src/base/log.h"
#include "src/p2p/handshakes.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t kHandshakesMax = 256;
constexpr std::size_t kAwaitingMax = 128;
constexpr Duration kAwaitMax = Contacts::kFewIdleMax + 30s;
constexpr Duration kOwnerJoinsWithin = 500ms;

net::Task<Decoded<Message>> read_after(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  if (drain) {
    KR_CO_CHECK(co_await drain->written.wait(kAwaitMax));
    KR_CO_CHECK(co_await drain->read.wait(kAwaitMax));
  }
  co_return co_await wire->read_message();
}

}  // namespace

Result<std::uint16_t> Listener::listen() {
  KR_TRY(acceptor_, context_.options.listen != nullptr ? net::listen(*context_.options.listen, context_.options.port)
                                                       : net::listen(context_.options.host, context_.options.port));
  return acceptor_.port();
}

void Listener::close_awaiting() {
  for (const auto& wire : std::exchange(awaiting_, {})) wire->close();
}

net::Task<void> Listener::accept_loop() {
  while (!context_.is_stopped) {
    auto socket = co_await acceptor_.accept(context_.loop.executor());
    if (!socket) {
      if (socket.error().code == Code::kCancelled) co_return Result<>{};
      log::warn("p2p.accept_failed", "error={}", socket.error().to_string());
      KR_CO_CHECK(co_await net::sleep_for(100ms));
      continue;
    }
    if (links_.is_full() || handshakes_ >= kHandshakesMax) {
      context_.counters.refused.add();
      continue;
    }
    context_.scope.spawn("p2p.inbound", inbound(*std::move(socket)));
  }
  co_return Result<>{};
}

net::Task<void> Listener::inbound(net::Socket socket) {
  ++handshakes_;
  auto done = co_await net::with_deadline(context_.options.tuning.handshake_timeout,
                                          secure_and_respond(std::make_shared<Wire>(std::move(socket))), "handshake");
  --handshakes_;
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

net::Task<void> Listener::secure_and_respond(std::shared_ptr<Wire> wire) {
  KR_CO_CHECK(wire->move_to(loop_for_handshake(context_)));
  auto secured = co_await wire->run(context_.options.encryption.accepted(wire->stream()));
  KR_CO_CHECK(guard_.note_denial({{}, wire->remote_address()}, std::move(secured)));
  KR_CO_TRY(auto message, co_await wire->read_message());
  co_return co_await respond(std::move(wire), std::move(message));
}

void Listener::await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  if (awaiting_.size() == kAwaitingMax) {
    awaiting_.front()->close();
    awaiting_.pop_front();
  }
  awaiting_.push_back(wire);
  context_.scope.spawn("p2p.idle", respond_again(std::move(wire), std::move(drain)));
}

net::Task<void> Listener::await_release(LinkPtr link) {
  while (!link->is_closed) {
    const auto waited = co_await link->closed.wait(1h);
    if (!waited && waited.error().code == Code::kCancelled) co_return waited;
  }
  if (link->drain) await_next(link->wire, link->drain);
  co_return Result<>{};
}

net::Task<void> Listener::respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  auto message = co_await net::with_deadline(kAwaitMax, read_after(wire, std::move(drain)));
  std::erase(awaiting_, wire);
  if (!message) {
    wire->close();
    co_return Result<>{};
  }
  auto done = co_await net::with_deadline(context_.options.tuning.handshake_timeout,
                                          respond(std::move(wire), *std::move(message)), "handshake");
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

/// The connection closes unless it is passed on. That is the only refusal that Uber Kraken's peers know.
net::Task<void> Listener::respond(std::shared_ptr<Wire> wire, Decoded<Message> message) {
  PeerInfo peer{{}, wire->remote_address()};
  KR_CO_CHECK(guard_.note_denial(peer, context_.options.encryption.check_plaintext(wire->stream())));
  if (message && !std::holds_alternative<Handshake>(*message))
    message = std::unexpected(Violation{Breach::kBadHandshake, "the first message is not a handshake"});
  if (!message) {
    guard_.breach(peer, message.error());
    co_return Result<>{};
  }
  const auto& handshake = std::get<Handshake>(*message);
  peer.peer_id = handshake.peer_id;
  if (handshake.peer_id == context_.options.peer_id) {
    guard_.breach(peer, {Breach::kWrongPeer, "the peer uses this host's peer ID"});
    co_return Result<>{};
  }
  // Before any lookup, so that a peer without permission learns nothing about what is here.
  KR_CO_CHECK(co_await guard_.admit(handshake.digest, peer, handshake.capability));
  contacts_.met(now(), {peer.peer_id, handshake.host, handshake.port}, handshake.ns);
  Message response = Release{};
  if (handshake.is_query) {
    KR_CO_TRY(response, co_await answer_query(handshake));
  } else {
    KR_CO_TRY(const bool is_accepted, co_await accept_link(wire, peer, handshake));
    if (is_accepted || handshake.requests_max == 0) co_return Result<>{};
  }
  KR_CO_CHECK(co_await wire->write(encode(response)));
  await_next(std::move(wire));
  co_return Result<>{};
}

net::Task<Message> Listener::answer_query(Handshake query) {
  const auto metainfo = co_await store_.describe(query.digest);
  if (!metainfo || metainfo->piece_count() == 0 || metainfo->piece_count() > kQueryPiecesMax) co_return Release{};
  Handshake response = handshake_for(context_.options, query.digest);
  response.metainfo = *metainfo;
  co_return response;
}

net::Task<bool> Listener::accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake) {
  auto found = co_await sessions_.session_for({{handshake.ns, handshake.digest}});
  // Agents hear of a growing blob at the same moment as its other owners, and may be quicker.
  for (Duration waited{}; !found && context_.options.origin && downloads_ && waited < kOwnerJoinsWithin;
       waited += 20ms) {
    KR_CO_CHECK(co_await net::sleep_for(20ms));
    if (auto opened = sessions_.find(handshake.digest)) found = std::move(opened);
  }
  if (!found && found.error().code == Code::kNotFound) co_return false;
  KR_CO_TRY(const SessionPtr session, std::move(found));
  if (session->trusts_only_nodes()) co_return false;
  // Hosts learn at different times that a blob has stopped growing, so both of its infohashes are accepted and echoed.
  const bool is_alias =
      session->began_growing() || handshake.infohash == provisional_infohash(session->name(), session->metainfo());
  auto bitfield = check(handshake, session->name(), is_alias ? handshake.infohash : session->infohash(),
                        session->metainfo().piece_count());
  if (!bitfield) {
    guard_.breach(peer, bitfield.error());
    co_return fail(Code::kProtocol, "{}", bitfield.error().detail);
  }
  KR_CO_TRY(LinkPtr link, links_.make_link(wire, session, peer, handshake));
  link->terms.capability = handshake.capability;
  const swarm::Path path{wire->round_trip(), handshake.zone, handshake.requests_max};
  if (links_.is_full() || !session->steer().connected(now(), link->id, peer, false, *std::move(bitfield), path)) {
    context_.counters.refused.add();
    co_return false;
  }
  Handshake reply = handshake_of(context_.options, *session, *wire, false);
  reply.infohash = handshake.infohash;
  if (link->terms.is_reusable) reply.neighbours.clear();  // only Uber Kraken reads them
  link->send(reply);
  links_.adopt(link);
  context_.scope.spawn("p2p.accepted", await_release(std::move(link)));
  co_return true;
}

}  // namespace kraken::p2p
