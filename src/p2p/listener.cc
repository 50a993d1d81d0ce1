#include "src/p2p/listener.h"

#include "src/base/log.h"
#include "src/p2p/dialer.h"
#include "src/p2p/links.h"
#include "src/p2p/peer_search.h"
#include "src/p2p/sessions.h"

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

Result<std::uint16_t> Listener::listen() {
  KR_TRY(acceptor_, options_.listen != nullptr ? net::listen(*options_.listen, options_.port)
                                               : net::listen(options_.host, options_.port));
  return acceptor_.port();
}

void Listener::close_awaiting() {
  for (const auto& wire : std::exchange(awaiting_, {})) wire->close();
}

net::Task<void> Listener::accept_loop() {
  while (!stopped_) {
    auto socket = co_await acceptor_.accept(loop_.executor());
    if (!socket) {
      if (socket.error().code == Code::kCancelled) co_return Result<>{};
      log::warn("p2p.accept_failed", "error={}", socket.error().to_string());
      KR_CO_CHECK(co_await net::sleep_for(100ms));
      continue;
    }
    if (links().is_full() || handshakes_ >= kHandshakesMax) {
      counters_.refused.add();
      continue;
    }
    scope_.spawn("p2p.inbound", inbound(*std::move(socket)));
  }
  co_return Result<>{};
}

net::Task<void> Listener::inbound(net::Socket socket) {
  ++handshakes_;
  auto done = co_await net::with_deadline(options_.handshake_timeout,
                                          secure_and_respond(std::make_shared<Wire>(std::move(socket))), "handshake");
  --handshakes_;
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

net::Task<void> Listener::secure_and_respond(std::shared_ptr<Wire> wire) {
  KR_CO_CHECK(wire->move_to(links().loop_for_handshake()));
  auto secured = co_await wire->run(options_.encryption.accepted(wire->stream()));
  KR_CO_CHECK(links().note_denial({{}, wire->remote_address()}, std::move(secured)));
  KR_CO_TRY(auto message, co_await wire->read_message());
  co_return co_await respond(std::move(wire), std::move(message));
}

void Listener::await_next(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  if (awaiting_.size() == kAwaitingMax) {
    awaiting_.front()->close();
    awaiting_.pop_front();
  }
  awaiting_.push_back(wire);
  scope_.spawn("p2p.idle", respond_again(std::move(wire), std::move(drain)));
}

net::Task<void> Listener::respond_again(std::shared_ptr<Wire> wire, std::shared_ptr<Drain> drain) {
  auto message = co_await net::with_deadline(kAwaitMax, read_after(wire, std::move(drain)));
  std::erase(awaiting_, wire);
  if (!message) {
    wire->close();
    co_return Result<>{};
  }
  auto done = co_await net::with_deadline(options_.handshake_timeout, respond(std::move(wire), *std::move(message)),
                                          "handshake");
  if (!done) log::debug("p2p.inbound_failed", "error={}", done.error().to_string());
  co_return Result<>{};
}

/// The connection closes unless it is passed on. That is the only refusal that older peers know.
net::Task<void> Listener::respond(std::shared_ptr<Wire> wire, Decoded<Message> message) {
  PeerInfo peer{{}, wire->remote_address()};
  if (message && !std::holds_alternative<Handshake>(*message))
    message = std::unexpected(Violation{Breach::kBadHandshake, "the first message is not a handshake"});
  if (!message) {
    links().breach(peer, message.error());
    co_return Result<>{};
  }
  const auto& handshake = std::get<Handshake>(*message);
  peer.peer_id = handshake.peer_id;
  if (handshake.peer_id == options_.peer_id) {
    links().breach(peer, {Breach::kWrongPeer, "the peer uses this host's peer ID"});
    co_return Result<>{};
  }
  // Before any lookup, so that a peer without permission learns nothing about what is here.
  KR_CO_CHECK(co_await links().admit(handshake.digest, peer, handshake.capability));
  dialer().contacts().met(now(), {peer.peer_id, handshake.host, handshake.port}, handshake.ns);
  Message response = Release{};
  if (handshake.is_query) {
    KR_CO_TRY(response, co_await search().answer_query(handshake));
  } else {
    KR_CO_TRY(const bool is_accepted, co_await accept_link(wire, peer, handshake));
    if (is_accepted || handshake.requests_max == 0) co_return Result<>{};
  }
  KR_CO_CHECK(co_await wire->write(encode(response)));
  await_next(std::move(wire));
  co_return Result<>{};
}

net::Task<bool> Listener::accept_link(std::shared_ptr<Wire> wire, PeerInfo peer, Handshake handshake) {
  auto found = co_await sessions().session_for({handshake.ns, handshake.digest});
  // Agents hear of a growing blob at the same moment as its other owners, and may be quicker.
  for (Duration waited{}; !found && options_.origin && announcer_ != nullptr && waited < kOwnerJoinsWithin;
       waited += 20ms) {
    KR_CO_CHECK(co_await net::sleep_for(20ms));
    if (auto opened = sessions().find(handshake.digest)) found = std::move(opened);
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
    links().breach(peer, bitfield.error());
    co_return fail(Code::kProtocol, "{}", bitfield.error().detail);
  }
  KR_CO_TRY(LinkPtr link, links().make_link(wire, session, peer, handshake));
  link->capability = handshake.capability;
  const swarm::Path path{wire->round_trip(), handshake.zone, handshake.requests_max};
  if (links().is_full() || !session->swarm.connected(now(), link->id, peer, false, *std::move(bitfield), path)) {
    counters_.refused.add();
    sessions().settle(session);
    co_return false;
  }
  Handshake reply = links().handshake_of(*session, *wire, false);
  reply.infohash = handshake.infohash;
  if (link->is_reusable) reply.neighbours.clear();  // only Uber Kraken reads them
  links().queue(*link, reply);
  links().adopt(std::move(link));
  co_return true;
}

}  // namespace kraken::p2p
