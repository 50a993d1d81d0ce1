#pragma once
// Carries out what sessions report (agenda.h), and runs the scheduler's timers.
// The topmost part of the scheduler (scheduler_impl.h).

#include "src/p2p/dialer.h"
#include "src/p2p/layer_order.h"
#include "src/p2p/node_fetcher.h"
#include "src/p2p/tracking.h"
#include "src/p2p/verifier.h"

namespace kraken::p2p {

class Driver {
 public:
  struct Uses {
    Agenda& agenda;
    Sessions& sessions;
    Contacts& contacts;
    Planner& planner;
    Receiver& receiver;
    Uploader& uploader;
    Links& links;
    Dialer& dialer;
    Verifier& verifier;
    NodeFetcher& fetcher;
    Tracking& tracking;
  };
  Driver(Context& context, Uses uses) : context_(context), uses_(uses) {}

  /// Until the agenda is empty.
  void settle();
  net::Task<void> tick_loop();
  /// As Scheduler::release.
  void release(const Digest& digest);
  /// As Scheduler::in_use.
  std::set<Digest> in_use() const;

 private:
  void begin(const SessionPtr& session);
  void end(const SessionPtr& session);
  void carry_out(const SessionPtr& session, const swarm::Action& action);
  void tick(const SessionPtr& session);
  /// Whether nothing is left to do for it.
  bool is_idle(const Session& session) const;
  void close_if_idle(Session& session) const;

  Context& context_;
  const Uses uses_;
  LayerOrder order_;
  net::Event busy_;  // wakes tick_loop
};

}  // namespace kraken::p2p
