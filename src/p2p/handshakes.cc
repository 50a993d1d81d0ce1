#include "src/p2p/handshakes.h"

namespace kraken::p2p {

net::Loop& loop_for_handshake(const Context& context) {
  const SchedulerOptions& options = context.options;
  return options.loops != nullptr && options.encryption.dials_with_tls() ? options.loops->next() : context.loop;
}

Handshake handshake_for(const SchedulerOptions& options, const Digest& name) {
  Handshake made;
  made.digest = name;
  made.peer_id = options.peer_id;
  made.requests_max = options.giver.waiting_each_max;
  made.zone = options.zone;
  return made;
}

Handshake handshake_of(const SchedulerOptions& options, const Session& session, const Wire& wire, bool is_dialler) {
  Handshake made = handshake_for(options, session.name());
  made.infohash = session.infohash();
  made.bitfield = session.swarm().shown().encode();
  if (is_dialler) made.ns = session.ns();
  if (is_dialler && !options.origin) {
    made.host = options.host;
    made.port = options.port;
  }
  if (is_dialler || !session.swarm().is_verified())
    made.capability = options.sign_capability ? options.sign_capability(session.name(), wire.local_address())
                                              : session.announces.capability;
  for (const auto& [peer, bitfield] : session.swarm().neighbours())
    made.neighbours.emplace_back(peer, bitfield.encode());
  return made;
}

}  // namespace kraken::p2p
