#pragma once
// For the admin port of a node:
//
//   POST /replicate?remote=NAME[&dry_run=true]   compares all that the remote ought to have, and has what differs sent
//
// Answers one JSON object a line, while it goes on: {"value", "here", "there"} of each difference, and at the end
// {"compared", "different"}, or {"error"}. Threads: handlers run on any loop. `comparison` outlives the server.

#include "src/node/jobs/routes.h"
#include "src/node/replication/comparison.h"

namespace kraken::replication {

void add_routes(http::Router& router, jobs::Runner& runner, Comparison& comparison);

}  // namespace kraken::replication
