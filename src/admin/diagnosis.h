#pragma once
// The routes behind `kraken events`, `health` and `explain pull`. Each asks all nodes, or this one with ?scope=node.
//
//   GET  /events[?limit=N]    {"events": [{time, node, code, subject, text}], "unanswered": [..]}, oldest first
//   POST /status/check        each node commits an empty entry and reads: {"nodes": [{node, ok, seconds, why}]}
//   GET  /pulls?blobs=HEX,..[&agent=NAME]
//                             how agents served the blobs whose digests start so (src/agent/sources/pull_log.h):
//                             {"agents": known, "asked", "pulls": [{agent, ..}], "unanswered": [..]}
//   GET  /status/peer         this node only; see peer_watch.h
//
// Threads: handlers run on any loop. `deps` outlives the server.

#include "src/admin/status.h"

namespace kraken::admin {

void add_diagnosis_routes(http::Router& router, const StatusDeps& deps);

}  // namespace kraken::admin
