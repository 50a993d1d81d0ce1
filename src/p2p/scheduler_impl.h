#pragma once
// The parts of a Scheduler. Internal to src/p2p.

#include "src/p2p/dialer.h"
#include "src/p2p/links.h"
#include "src/p2p/listener.h"
#include "src/p2p/node_fetcher.h"
#include "src/p2p/peer_search.h"
#include "src/p2p/planner.h"
#include "src/p2p/receive.h"
#include "src/p2p/sessions.h"
#include "src/p2p/tracking.h"
#include "src/p2p/uploader.h"
#include "src/p2p/verifier.h"

namespace kraken::p2p {

struct Scheduler::Impl : Context {
  Impl(net::Loop& on, net::FilePool& files, SchedulerOptions with, PieceStore& in, Announcer* through);

  Receiver receiver{*this};
  Sessions sessions{*this};
  Planner planner{*this};
  Tracking tracking{*this};
  Listener listener{*this};
  Dialer dialer{*this};
  PeerSearch search{*this};
  Links links{*this};
  Uploader uploader{*this};
  Verifier verifier{*this};
  NodeFetcher fetcher{*this};
  std::atomic<std::uint16_t> bound_port{0};
  bool started = false;
};

}  // namespace kraken::p2p
