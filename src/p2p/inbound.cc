// Accepts connections and responds to their handshakes, one blob after another.

#include "src/base/log.h"
#include "src/p2p/scheduler_impl.h"

namespace kraken::p2p {

using namespace std::chrono_literals;

namespace {

constexpr std::uint32_t kHandshakesMax = 256;
constexpr std::size_t kAwaitingMax = 128;
constexpr Duration kAwaitMax = Contacts::kIdleMax + 30s;
constexpr Duration kOwnerJoinsWithin = 500ms;

net::Task<Decoded<Message>> read_after(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  if (drain) {
    KR_CO_CHECK(co_await drain->written.wait(kAwaitMax));
    KR_CO_CHECK(co_await drain->read.wait(kAwaitMax));
  }
  co_return co_await wire->read_message();
}

}  // namespace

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
  auto done = co_await net::with_deadline(options.handshake_timeout,
                                          secure_and_respond(std::make_shared<Wire>(std::move(socket))), "handshake");
  --handshakes;
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

net::Task<void> Scheduler::Impl::secure_and_respond(std::shared_ptr<Wire> wire) {
  KR_CO_CHECK(wire->move_to(loop_for_handshake()));
  auto secured = co_await wire->run(options.encryption.accepted(wire->stream()));
  KR_CO_CHECK(note_denial({{}, wire->remote_address()}, std::move(secured)));
  KR_CO_TRY(auto message, co_await wire->read_message());
  co_return co_await respond(std::move(wire), std::move(message));
}

void Scheduler::Impl::await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  if (awaiting.size() == kAwaitingMax) {
    awaiting.front()->close();
    awaiting.pop_front();
  }
  awaiting.push_back(wire);
  scope.spawn("p2p.idle", respond_again(std::move(wire), std::move(drain)));
}

net::Task<void> Scheduler::Impl::respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  auto message = co_await net::with_deadline(kAwaitMax, read_after(wire, std::move(drain)));
  std::erase(awaiting, wire);
  if (!message) {
    wire->close();
    co_return Result<>{};
  }
  auto done = co_await net::with_deadline(options.handshake_timeout, respond(std::move(wire), *std::move(message)),
                                          "handshake");
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

/// The connection closes unless it is passed on. That is the only refusal that older peers know.
net::Task<void> Scheduler::Impl::respond(std::shared_ptr<Wire> wire, Decoded<Message> message) {
  PeerInfo peer{{}, wire->remote_address()};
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
  // Before any lookup, so that a peer without permission learns nothing about what is here.
  KR_CO_CHECK(co_await admit(handshake.digest, peer, handshake.capability));
  contacts.met(now(), {peer.peer_id, handshake.host, handshake.port}, handshake.ns);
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

net::Task<bool> Scheduler::Impl::accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake) {
  auto found = co_await session_for({handshake.ns, handshake.digest});
  // Agents hear of a growing blob at the same moment as its other owners, and may be quicker.
  for (Duration waited{}; !found && options.origin && announcer != nullptr && waited < kOwnerJoinsWithin;
       waited += 20ms) {
    KR_CO_CHECK(co_await net::sleep_for(20ms));
    if (sessions.contains(handshake.digest)) found = sessions[handshake.digest];
  }
  if (!found && found.error().code == Code::kNotFound) co_return false;
  KR_CO_TRY(const SessionPtr session, std::move(found));
  if (session->trusts_only_nodes()) co_return false;
  // Hosts learn at different times that a blob has stopped growing, so both of its infohashes are accepted and echoed.
  const bool is_alias =
      session->began_growing || handshake.infohash == provisional_infohash(session->name, session->metainfo());
  auto bitfield = check(handshake, session->name, is_alias ? handshake.infohash : session->infohash,
                        session->metainfo().piece_count());
  if (!bitfield) {
    breach(peer, bitfield.error());
    co_return fail(Code::kProtocol, "{}", bitfield.error().detail);
  }
  KR_CO_TRY(LinkPtr link, make_link(wire, session, peer, handshake));
  link->capability = handshake.capability;
  const swarm::Path path{wire->round_trip(), handshake.zone, handshake.requests_max};
  if (links.size() >= options.connections_max ||
      !session->swarm.connected(now(), link->id, peer, false, *std::move(bitfield), path)) {
    counters.refused.add();
    settle(session);
    co_return false;
  }
  Handshake reply = handshake_of(*session, *wire, false);
  reply.infohash = handshake.infohash;
  if (link->is_reusable) reply.neighbours.clear();  // only Uber Kraken reads them
  queue(*link, reply);
  adopt(std::move(link));
  co_return true;
}

}  // namespace kraken::p2p
