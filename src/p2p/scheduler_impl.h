#pragma once
// The parts of a Scheduler, from the lowest. Each owns its state and is given only earlier parts. What concerns a later
// one goes through a session's report (agenda.h). Internal to src/p2p. Threads: the scheduler's loop.

#include "src/p2p/driver.h"
#include "src/p2p/listener.h"
#include "src/p2p/scheduler.h"

namespace kraken::p2p {

struct Scheduler::Impl {
  Impl(net::Loop& loop, net::FilePool& pool, SchedulerOptions options, PieceStore& pieces, Announcer* cluster)
      : context{loop, pool, std::move(options)}, store(pieces), announcer(cluster) {}

  Context context;
  PieceStore& store;
  Announcer* const announcer;
  const std::shared_ptr<Agenda> agenda = std::make_shared<Agenda>(context.loop.executor(), [this] { driver.settle(); });
  Suspects suspects;
  Contacts contacts;
  Guard guard{context, announcer};
  Planner planner{context.options.fills_in_background};
  Sessions sessions{context, store, suspects, agenda};
  Receiver receiver{context, guard};
  Uploader uploader{context};
  Links links{context, guard, contacts, receiver, uploader};
  Dialer dialer{context, guard, contacts, receiver, links};
  Listener listener{context, store, announcer, guard, contacts, sessions, links};
  PeerSearch search{context, announcer, suspects, contacts, sessions, dialer};
  Verifier verifier{context, suspects, planner, sessions};
  NodeFetcher fetcher{context, announcer, sessions, receiver};
  Tracking tracking{context, announcer, contacts, planner, sessions, links, search};
  Driver driver{context, {*agenda, sessions, contacts, planner, receiver, uploader, links, dialer, verifier, fetcher, tracking}};
  std::atomic<std::uint16_t> bound_port{0};
  bool started = false;
};

}  // namespace kraken::p2p
